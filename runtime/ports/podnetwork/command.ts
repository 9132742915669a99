// Runs the host's networking tools, without a shell.

import { execFile, spawnSync } from 'node:child_process';
import { podNetworkLimits } from '../../../cluster/limits/pod-network.ts';

/** `su` and cron leave the sbin directories out of PATH. */
const environment = (): NodeJS.ProcessEnv =>
  ({ ...process.env, PATH: `${process.env['PATH'] ?? '/usr/bin:/bin'}:/usr/sbin:/sbin`, LC_ALL: 'C' });

/** Resolves with the program's output, or rejects with the start of its error message. */
export function run(program: string, args: readonly string[], input: readonly string[] = []): Promise<string> {
  const { commandTimeoutMs: timeout, commandOutputBytesMax: maxBuffer } = podNetworkLimits;
  return new Promise((resolve, reject) => {
    const child = execFile(program, args, { env: environment(), timeout, maxBuffer }, (error, stdout, stderr) => {
      if (error === null) return resolve(stdout);
      const reason = (stderr.trim() || error.message).split('\n').slice(0, 2).join(' ').slice(0, 300);
      reject(new Error(`${program}: ${reason}`));
    });
    // The exit status reports a program that stopped reading.
    child.stdin?.on('error', () => undefined);
    child.stdin?.end(input.map((line) => `${line}\n`).join(''));
  });
}

/** Like `run`, for commands whose failure is an answer, such as listing something that may not exist. */
export function attempt(program: string, args: readonly string[]): Promise<string | null> {
  return run(program, args).catch(() => null);
}

/** Runs all commands in one process. A failure doesn't stop the later ones, but rejects at the end. */
export async function runBatch(program: 'ip' | 'bridge', commands: readonly string[]): Promise<void> {
  if (commands.length > 0) await run(program, ['-force', '-batch', '-'], commands);
}

export function succeeds(program: string, args: readonly string[]): boolean {
  const timeout = podNetworkLimits.commandTimeoutMs;
  return spawnSync(program, args, { env: environment(), stdio: 'ignore', timeout }).status === 0;
}

export function isLinuxRoot(): boolean {
  return process.platform === 'linux' && process.getuid?.() === 0;
}
