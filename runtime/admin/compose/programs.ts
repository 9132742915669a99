// Programs that run here or in a pod behind one interface, and the ways to connect them.

import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { PassThrough, Readable, Writable } from 'node:stream';
import { pipeline } from 'node:stream/promises';
import type { Streams } from '../../client/remote-command.ts';

/** Resolves with the exit code. */
export type Program = (args: readonly string[], streams: Streams) => Promise<number>;

export interface Output {
  readonly output: string;
  readonly errors: string;
}

/** Enough for any complaint, and for what `docker inspect` says about hundreds of containers. */
const keptCharsMax = 16 * 2 ** 20;

export const localProgram =
  (command: string, ...first: readonly string[]): Program =>
  async (args, { stdin, stdout, stderr, signal }) => {
    signal?.throwIfAborted();
    // Without COPYFILE_DISABLE, the tar of macOS adds a file named ._NAME for each file.
    const child = spawn(command, [...first, ...args], { env: { ...process.env, COPYFILE_DISABLE: '1' } });
    await once(child, 'spawn').catch((error: NodeJS.ErrnoException) => {
      throw error.code === 'ENOENT' ? new Error(`${command} is not installed on this computer`) : error;
    });
    const closed = once(child, 'close');
    let failure: unknown;
    function stop(error: unknown): void {
      failure ??= error;
      child.kill();
      // Process 1 of a container ignores the signal, but not the end of its pipes.
      for (const stream of [child.stdin, child.stdout]) stream.destroy();
    }
    const abort = (): void => stop(signal?.reason);
    async function* input(): AsyncGenerator<Uint8Array> {
      try {
        for await (const chunk of stdin ?? []) if (!child.stdin.destroyed) yield chunk;
      } catch (error) {
        stop(error);
      }
    }
    signal?.addEventListener('abort', abort);
    // A program may exit before it has read everything. Its exit code then says why.
    pipeline(Readable.from(input()), child.stdin).catch(() => undefined);
    child.stderr.pipe(stderr, { end: false });
    await pipeline(child.stdout, stdout, { end: false }).catch(stop);
    const [code] = await closed;
    signal?.removeEventListener('abort', abort);
    if (failure !== undefined) throw failure;
    return (code as number | null) ?? 128;
  };

/** Collects the outputs that `streams` doesn't take. Rejects with the program's complaint unless it exits with 0. */
export async function outputOf(
  program: Program,
  args: readonly string[],
  streams: Partial<Streams> = {},
): Promise<Output> {
  const kept = { output: '', errors: '' };
  const keeping = (name: keyof Output): Writable =>
    new Writable({
      write(chunk: Buffer, _encoding, done) {
        if (kept[name].length < keptCharsMax) kept[name] += chunk.toString();
        done();
      },
    });
  const code = await program(args, { stdout: keeping('output'), stderr: keeping('errors'), ...streams });
  if (code !== 0) throw new Error((kept.errors || kept.output).trim().slice(-2000) || `it exited with code ${code}`);
  return kept;
}

/** Runs both, and resolves once both have succeeded. The first failure stops the other side, and is the one reported. */
export async function connect(
  write: (output: Writable, signal: AbortSignal) => Promise<unknown>,
  read: (input: AsyncIterable<Buffer>, signal: AbortSignal) => Promise<unknown>,
  outer: AbortSignal,
): Promise<void> {
  const pipe = new PassThrough().on('error', () => undefined),
    failed = new AbortController();
  const signal = AbortSignal.any([outer, failed.signal]);
  function fail(error: unknown): void {
    failed.abort(error);
    pipe.destroy();
  }
  // A reader that stops early must not look like a failure of the writer.
  const input = pipe.iterator({ destroyOnReturn: false }) as AsyncIterable<Buffer>;
  await Promise.all([
    write(pipe, signal).then(() => pipe.end(), fail),
    read(input, signal).then(() => pipe.resume(), fail),
  ]);
  signal.throwIfAborted();
}
