// Runs a program to its end, and collects what it prints. The peer's frequent, short commands go through command.ts
// instead, which spares it a fork.

import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { createInterface } from 'node:readline';
import { pipeline } from 'node:stream/promises';
import { isMissingProgram } from './missing-program.ts';

export interface ProgramOptions {
  readonly input?: AsyncIterable<string | Uint8Array> | readonly string[];
  /** Gets the lines of both outputs as they arrive. */
  readonly onLine?: ((line: string) => void) | undefined;
  readonly env?: NodeJS.ProcessEnv | undefined;
  readonly cwd?: string | undefined;
  /** Stops the program. The call rejects once it is gone. */
  readonly signal?: AbortSignal | undefined;
  readonly timeoutMs?: number | undefined;
  /** The program gets a process group, which is stopped by SIGINT, and killed only after this long. */
  readonly graceMs?: number;
  /** What is kept of each output: the end of the standard output, and the start of the errors. */
  readonly outputCharsMax?: number | undefined;
}

export interface ProgramResult {
  /** Null if a signal ended it. */
  readonly code: number | null;
  readonly output: string;
  readonly errors: string;
  readonly timedOut: boolean;
}

export class MissingProgram extends Error {}

/** Resolves with any exit code. */
export async function runProgram(
  [program = '', ...args]: readonly string[],
  options: ProgramOptions = {},
): Promise<ProgramResult> {
  const { input = [], onLine, env, cwd, signal, timeoutMs, graceMs, outputCharsMax = 2 ** 20 } = options;
  signal?.throwIfAborted();
  const child = spawn(program, args, { env, cwd, detached: graceMs !== undefined });
  await once(child, 'spawn').catch((error: NodeJS.ErrnoException) => {
    throw isMissingProgram(error, env) ? new MissingProgram(`${program} is not installed`) : error;
  });
  let output = '',
    errors = '',
    timedOut = false,
    killer: NodeJS.Timeout | undefined;
  child.stdout.setEncoding('utf8').on('data', (text: string) => {
    if ((output += text).length > outputCharsMax) output = output.slice(-outputCharsMax);
  });
  child.stderr.setEncoding('utf8').on('data', (text: string) => {
    errors += text.slice(0, outputCharsMax - errors.length);
  });
  const streams = [child.stdout, child.stderr];
  if (onLine !== undefined) for (const stream of streams) createInterface({ input: stream }).on('line', onLine);

  function signalGroup(name: NodeJS.Signals): void {
    try {
      if (child.pid !== undefined) process.kill(-child.pid, name);
    } catch {
      // They have exited.
    }
  }

  function stop(): void {
    if (graceMs !== undefined) {
      signalGroup('SIGINT');
      killer ??= setTimeout(signalGroup, graceMs, 'SIGKILL');
      return;
    }
    child.kill('SIGKILL');
    // Its children may hold them open.
    for (const stream of streams) stream.destroy();
  }

  function timeOut(): void {
    timedOut = true;
    stop();
  }

  const deadline = timeoutMs === undefined ? undefined : setTimeout(timeOut, timeoutMs);
  if (signal?.aborted === true) stop();
  signal?.addEventListener('abort', stop);
  // A program may exit before it has read everything. Its exit code then says why.
  const fed = pipeline(input, child.stdin).catch((error: NodeJS.ErrnoException) => {
    if (!/^(EPIPE|ECONNRESET|ECANCELED|ERR_STREAM_\w+)$/.test(error.code ?? '')) throw error;
  });
  try {
    const [[code]] = await Promise.all([once(child, 'close'), fed]);
    signal?.throwIfAborted();
    return { code: code as number | null, output, errors, timedOut };
  } finally {
    clearTimeout(deadline);
    clearTimeout(killer);
    signal?.removeEventListener('abort', stop);
  }
}
