// Runs a user's program against a served cluster, and makes sure that none of its processes outlives the simulator.

import { spawn } from 'node:child_process';
import type { ChildProcessByStdio, StdioOptions } from 'node:child_process';
import { constants } from 'node:os';
import type { Writable } from 'node:stream';
import { isMissingProgram } from '../../runtime/host/missing-program.ts';
import { send } from '../../runtime/host/proc.ts';
import { BadInput } from '../world/artefact.ts';
import type { ProgramSpec } from '../scenario/file/load.ts';
import { isRunnable, processTree } from './process-tree.ts';

export interface Program {
  /** Resolves once it has exited, to its exit status as a shell gives it. Rejects with `BadInput` if it can't start. */
  readonly exited: Promise<number>;
  /** Whether any of its threads is working, or waiting for a core or a disk. */
  isBusy(): boolean;
  /** Kills it and its children at once. */
  kill(): void;
}

const signalBase = 128;
/** Finding a program's children means reading all of /proc. */
const treeMs = 500;
/** With these, client libraries would prefer the cluster that the simulator itself runs in. */
const inClusterVariables = ['KUBERNETES_SERVICE_HOST', 'KUBERNETES_SERVICE_PORT', 'KUBERNETES_MASTER'];

/** Without `onOutput`, the program shares this process's input and output. */
export function startProgram(spec: ProgramSpec, kubeconfig: string, onOutput?: (data: Buffer) => void): Program {
  const expand = (text: string): string => text.replaceAll('$(KUBECONFIG)', () => kubeconfig);
  const [file = '', ...args] = spec.command.map(expand);
  const own = Object.entries(spec.env).map(([name, value]) => [name, expand(value)]);
  const stdio: StdioOptions = onOutput === undefined ? 'inherit' : ['ignore', 'pipe', 'pipe'];
  const env = { ...environment(kubeconfig), ...Object.fromEntries(own) };
  const guard = startGuard();
  const child = spawn(file, args, { cwd: spec.dir, env, stdio, detached: true }),
    { pid } = child;
  if (pid === undefined) guard.stdin.end();
  else guard.stdin.write(`${pid}\n`);
  for (const stream of [child.stdout, child.stderr]) stream?.on('data', (data: Buffer) => onOutput?.(data));
  let tree: readonly number[] = [],
    treeAt = -Infinity,
    isKilled = false;

  function kill(): void {
    if (pid === undefined || isKilled) return;
    isKilled = true;
    process.off('exit', kill);
    for (const each of [-pid, ...processTree(pid)]) send(each, 'SIGKILL');
    guard.kill('SIGKILL');
  }
  if (pid !== undefined) process.on('exit', kill);

  return {
    kill,
    exited: new Promise((resolve, reject) => {
      child.on('error', (error: NodeJS.ErrnoException) => {
        const reason = error.code === 'EACCES' ? 'it is not executable' : error.message;
        reject(new BadInput(`cannot start ${file}: ${isMissingProgram(error, env) ? 'no such program' : reason}`));
      });
      child.on('exit', (code, signal) => {
        kill();
        const done = (): void => resolve(code ?? signalBase + (signal === null ? 0 : constants.signals[signal]));
        // Its last output is still in the pipes, but a daemon that escaped could hold them open for ever.
        // After a long turn of the event loop, timers run before the pipes are read.
        const timer = setTimeout(() => setImmediate(done), treeMs);
        child.on('close', () => {
          clearTimeout(timer);
          done();
        });
      });
    }),
    isBusy() {
      if (pid === undefined || isKilled) return false;
      if (performance.now() - treeAt > treeMs) {
        tree = processTree(pid);
        treeAt = performance.now();
      }
      return tree.some(isRunnable);
    },
  };
}

/**
 * A shell that reads a process group, and kills it when the pipe closes, as it does if the simulator is killed.
 * It starts before the program, which would otherwise run unguarded for as long as a fork takes.
 */
function startGuard(): ChildProcessByStdio<Writable, null, null> {
  const script = 'read group || exit; read line; kill -KILL "-$group"';
  const guard = spawn('/bin/sh', ['-c', script], { stdio: ['pipe', 'ignore', 'ignore'], detached: true });
  // Without a shell, only the `exit` handler ends the program.
  for (const each of [guard, guard.stdin]) each.on('error', () => {});
  return guard;
}

function environment(kubeconfig: string): NodeJS.ProcessEnv {
  const inherited = Object.entries(process.env).filter(([name]) => !inClusterVariables.includes(name));
  const direct = [process.env['NO_PROXY'] ?? process.env['no_proxy'], '127.0.0.1'].filter(Boolean).join(',');
  return {
    // Python buffers what it prints to a pipe, and would lose it when it is killed.
    PYTHONUNBUFFERED: '1',
    USE_EXISTING_CLUSTER: 'true',
    ...Object.fromEntries(inherited),
    KUBECONFIG: kubeconfig,
    NO_PROXY: direct,
    no_proxy: direct,
  };
}

/** Makes signals run the `exit` handlers, which remove files and kill programs. */
export function exitOnSignals(statusOf = (signal: number): number => signalBase + signal): void {
  for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP'] as const) {
    process.on(signal, () => process.exit(statusOf(constants.signals[signal])));
  }
}
