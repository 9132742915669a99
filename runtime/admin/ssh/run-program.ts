// Runs a program for as long as it takes, with a stream as its input, and reports its output line by line.

import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { createInterface } from 'node:readline';
import type { Readable } from 'node:stream';
import { pipeline } from 'node:stream/promises';
import { addLimits } from '../../../cluster/limits/add.ts';

export interface ProgramOptions {
  readonly input?: AsyncIterable<string | Uint8Array> | readonly string[];
  /** Gets the lines of both outputs as they arrive. */
  readonly onLine?: ((line: string) => void) | undefined;
}

export interface ProgramResult {
  /** Null if a signal ended it. */
  readonly code: number | null;
  readonly output: string;
  readonly errors: string;
}

export async function runProgram(
  program: string,
  args: readonly string[],
  { input = [], onLine }: ProgramOptions = {},
): Promise<ProgramResult> {
  const child = spawn(program, args);
  async function collect(stream: Readable): Promise<string> {
    let text = '';
    for await (const line of createInterface({ input: stream })) {
      onLine?.(line);
      if (text.length < addLimits.outputMax) text += `${line}\n`;
    }
    return text.trimEnd();
  }
  // A program may exit before it has read everything. Its exit code then says why.
  const fed = pipeline(input, child.stdin).catch((error: NodeJS.ErrnoException) => {
    if (!/^(EPIPE|ECONNRESET|ERR_STREAM_\w+)$/.test(error.code ?? '')) throw error;
  });
  const [[code], output, errors] = await Promise.all([
    once(child, 'close'),
    collect(child.stdout),
    collect(child.stderr),
    fed,
  ]);
  return { code: code as number | null, output, errors };
}
