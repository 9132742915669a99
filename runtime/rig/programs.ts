// Runs the computer's programs for a rig, in a clean environment and out of reach of the terminal's Ctrl-C.

import { spawn } from 'node:child_process';
import type { ChildProcess } from 'node:child_process';
import { closeSync, existsSync, openSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { runProgram } from '../host/run-program.ts';
import type { CommandResult } from './types.ts';

/** Words that run the command after them somewhere else, such as in a namespace or a cgroup. */
export type Prefix = readonly string[];

export interface RunOptions {
  readonly input?: string;
  readonly signal?: AbortSignal | undefined;
  readonly env?: NodeJS.ProcessEnv;
  readonly timeoutMs?: number;
}

const systemFolders = ['/usr/local/sbin', '/usr/local/bin', '/usr/sbin', '/usr/bin', '/sbin', '/bin'];

/** Enough for an emulated computer. It only ends a command that is stuck. */
const commandTimeoutMs = 300_000;

/** Python makes the system calls that Node lacks. These flags keep the user's packages and settings out. */
export const python: Prefix = ['python3', '-I', '-S', '-c'];

/** The user's PATH only chooses the engine. Its other folders may hold wrappers that don't work inside a host. */
export function programFolders(): string[] {
  const engine = findIn((process.env['PATH'] ?? '').split(':'), 'dockerd');
  if (engine === null || systemFolders.includes(dirname(engine))) return systemFolders;
  return [dirname(engine), ...systemFolders];
}

export function findProgram(name: string): string | null {
  return findIn(programFolders(), name);
}

function findIn(folders: readonly string[], name: string): string | null {
  const paths = folders.filter((folder) => folder.startsWith('/')).map((folder) => join(folder, name));
  return paths.find((path) => existsSync(path)) ?? null;
}

export function cleanEnvironment(): NodeJS.ProcessEnv {
  return { PATH: programFolders().join(':'), HOME: '/root', LC_ALL: 'C' };
}

/** Resolves with any exit code. A command that a signal has ended gets 137. */
export async function attempt(command: readonly string[], options: RunOptions = {}): Promise<CommandResult> {
  const { input = '', signal, env = cleanEnvironment(), timeoutMs = commandTimeoutMs } = options;
  const { code, output, errors } = await runProgram(command, {
    input: [input],
    env,
    cwd: '/',
    signal,
    timeoutMs,
    graceMs: 200,
  });
  return { code: code ?? 137, stdout: output, stderr: errors };
}

/** Returns the trimmed output. `purpose` completes "can't …" in the error. */
export async function run(purpose: string, command: readonly string[], options: RunOptions = {}): Promise<string> {
  const { code, stdout, stderr } = await attempt(command, options);
  if (code !== 0) throw new Error(`can't ${purpose}: ${stderr.trim() || `exit code ${code}`}`);
  return stdout.trim();
}

/** Starts a process that can outlive this one. Its output is appended to `logFile`. */
export function startDaemon(
  [program = '', ...args]: readonly string[],
  logFile: string,
  variables: NodeJS.ProcessEnv = {},
): ChildProcess {
  const log = openSync(logFile, 'a');
  try {
    const env = { ...cleanEnvironment(), ...variables };
    const child = spawn(program, args, { env, cwd: '/', detached: true, stdio: ['ignore', log, log] });
    // A process that couldn't be started has an exit code, which its owner sees.
    child.on('error', () => undefined).unref();
    return child;
  } finally {
    closeSync(log);
  }
}

export const hasExited = (child: ChildProcess): boolean => (child.exitCode ?? child.signalCode) !== null;

export interface StartedProcess {
  readonly child: ChildProcess;
  readonly firstLine: string;
}

/** Starts a process that prints one line when it is ready, and nothing afterwards. It can outlive this one. */
export function startUntilReady(
  purpose: string,
  [program = '', ...args]: readonly string[],
  signal?: AbortSignal,
): Promise<StartedProcess> {
  signal?.throwIfAborted();
  const child = spawn(program, args, { env: cleanEnvironment(), cwd: '/', detached: true });
  const { promise, resolve, reject } = Promise.withResolvers<StartedProcess>();
  const giveUp = (): void => reject(signal?.reason);
  let errors = '';
  child.stdin.on('error', () => undefined);
  child.stderr.setEncoding('utf8').on('data', (text: string) => (errors = (errors + text).slice(-2_000)));
  child.stdout.setEncoding('utf8').once('data', (text: string) => resolve({ child, firstLine: text.trim() }));
  child.on('error', reject);
  child.on('close', (code) => reject(new Error(`can't ${purpose}: ${errors.trim() || `exit code ${code}`}`)));
  signal?.addEventListener('abort', giveUp);
  return promise.finally(() => {
    signal?.removeEventListener('abort', giveUp);
    child.stdout.destroy();
    child.stderr.destroy();
    child.unref();
  });
}
