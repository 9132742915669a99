// Starts programs from a small, long-lived shell instead of from the peer.
//
// Forking the peer blocks its event loop for about 45 ms per gigabyte of memory, and the pod network runs several
// commands for each pod. The shell's script is fixed. It reads arguments as data and never evaluates them.

import { spawn } from 'node:child_process';
import type { ChildProcessByStdio } from 'node:child_process';
import type { Socket } from 'node:net';
import type { Readable, Writable } from 'node:stream';
import { podNetworkLimits } from '../../cluster/limits/pod-network.ts';
import { isAbsentFromPath } from './missing-program.ts';

export interface Finished {
  readonly code: number;
  readonly stdout: string;
  readonly stderr: string;
}

/**
 * A request is a line with the number of arguments and the size of the input, a line per argument, and the input.
 * The reply is stdout, the exit code and stderr, each followed by a NUL. The shell exits when the peer does.
 */
const script = `
while read -r count size; do
  set --
  while [ $# -lt "$count" ]; do IFS= read -r argument || exit; set -- "$@" "$argument"; done
  input=
  if [ "$size" -gt 0 ]; then input=$(head -c "$size"); [ \${#input} -eq "$size" ] || exit; fi
  { errors=$(printf '%s\\n' "$input" | "$@" 2>&1 >&3 3>&-); code=$?; } 3>&1
  printf '\\000%s\\000%s\\000' "$code" "$errors"
done`;

type Shell = ChildProcessByStdio<Writable, Readable, null>;

/** A shell keeps the environment that it started with, so it is reused only while that is current. */
let idle: { readonly shell: Shell; readonly environment: string } | null = null;
let previous: Promise<unknown> = Promise.resolve();

/** `su` and cron leave the sbin directories out of PATH. */
export function toolEnvironment(): NodeJS.ProcessEnv {
  return { ...process.env, PATH: `${process.env['PATH'] ?? '/usr/bin:/bin'}:/usr/sbin:/sbin`, LC_ALL: 'C' };
}

/** Commands run one at a time, in the order of the calls. They must print text. */
export function launch(command: readonly string[], input: readonly string[]): Promise<Finished> {
  const result = previous.then(() => launchNow(command, input, podNetworkLimits.commandTimeoutMs));
  previous = result.catch(() => undefined);
  return result;
}

/** Like `launch`, but neither waits for other commands nor holds them up. It starts another shell if it has to. */
export async function launchNow(
  command: readonly string[],
  input: readonly string[],
  timeoutMs: number,
): Promise<Finished> {
  if (command.some((argument) => argument.includes('\n')))
    throw new Error(`an argument of ${command[0]} contains a line break`);
  const text = input.join('\n').trimEnd();
  const request = `${command.length} ${Buffer.byteLength(text)}\n${command.join('\n')}\n${text}`;
  const environment = JSON.stringify(process.env);
  if (idle?.environment !== environment) setIdle(null);
  const shell = idle?.shell ?? startShell();
  idle = null;
  const result = await exchange(shell, request, timeoutMs, () => setIdle({ shell, environment }));
  const [program = ''] = command;
  // Shells answer with 126 or 127 when they can't start a program.
  const isMissing = [126, 127].includes(result.code) && isAbsentFromPath(program, toolEnvironment());
  return isMissing ? { code: 127, stdout: '', stderr: `${program}: not found` } : result;
}

/** At most one shell waits for work. The one it replaces exits at the end of its input. */
function setIdle(next: typeof idle): void {
  idle?.shell.stdin.end();
  idle = next;
}

function startShell(): Shell {
  // In its own process group it survives Ctrl-C, after which the peer still cleans up.
  const shell = spawn('/bin/sh', ['-c', script], {
    env: toolEnvironment(),
    cwd: '/',
    detached: true,
    stdio: ['pipe', 'pipe', 'ignore'],
  });
  // Failures show as `close`.
  for (const part of [shell, shell.stdin as Socket, shell.stdout as Socket]) {
    (part as NodeJS.EventEmitter).on('error', () => undefined);
    part.unref();
  }
  shell.stdout.setEncoding('utf8');
  return shell.on('exit', () => {
    if (idle?.shell === shell) idle = null;
  });
}

function exchange(shell: Shell, request: string, timeoutMs: number, release: () => void): Promise<Finished> {
  const { promise, resolve } = Promise.withResolvers<Finished>();
  const timer = setTimeout(() => abandon('timed out'), timeoutMs);
  const onClose = (): void => finish({ code: -1, stdout: '', stderr: 'its shell exited' });
  let reply = '';

  function finish(result: Finished): void {
    clearTimeout(timer);
    shell.off('close', onClose).stdout.off('data', onData);
    resolve(result);
  }
  function abandon(reason: string): void {
    const running = shell.exitCode === null && shell.signalCode === null;
    if (running && shell.pid !== undefined) process.kill(-shell.pid, 'SIGKILL');
    finish({ code: -1, stdout: '', stderr: reason });
  }
  function onData(chunk: string): void {
    reply += chunk;
    if (reply.length > podNetworkLimits.commandOutputBytesMax) return abandon('printed too much');
    const [stdout = '', code, stderr = '', rest] = chunk.endsWith('\0') ? reply.split('\0') : [];
    if (rest === undefined) return;
    release();
    finish({ code: Number(code), stdout, stderr });
  }

  shell.on('close', onClose).stdout.on('data', onData);
  shell.stdin.write(request);
  return promise;
}
