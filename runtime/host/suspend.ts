// Suspends processes for a while. A shell that outlives the peer resumes them, so the peer's death can't freeze them.

import { spawn } from 'node:child_process';
import { toolEnvironment } from './launcher.ts';
import { send } from './proc.ts';

/** The shell counts from the end of its input, which comes once all have been suspended, or when the peer dies. */
const script = `trap '' TERM INT HUP; read -r _; sleep "$0"; kill -CONT "$@"`;

/** Suspends nothing if the shell can't start. */
export function suspendProcesses(pids: readonly number[], forMs: number): void {
  if (pids.length === 0) return;
  // Children first, so that a shell doesn't find its job stopped.
  const words = [forMs / 1000, ...pids.toSorted((a, b) => b - a)].map(String);
  try {
    const shell = spawn('/bin/sh', ['-c', script, ...words], {
      cwd: '/',
      env: toolEnvironment(),
      detached: true,
      stdio: ['pipe', 'ignore', 'ignore'],
    });
    shell.on('error', () => {}).unref();
    if (shell.pid === undefined) return;
    for (const pid of pids) send(pid, 'SIGSTOP');
    shell.stdin.destroy();
  } catch {
    // A lack of memory is thrown, and not reported as an event.
  }
}
