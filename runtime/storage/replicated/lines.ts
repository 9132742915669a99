// Runs a program that reads a whole copy. It may take hours, so it fails when it falls silent, and not by the clock.

import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { createInterface } from 'node:readline';
import { volumeEngineLimits } from '../../../cluster/limits/volume-engine.ts';
import { toolEnvironment } from '../../host/launcher.ts';

/** Yields the lines that the program prints. It doesn't wait for one that a hung disk keeps from dying. */
export async function* linesOf(
  [program = '', ...args]: readonly string[],
  signal: AbortSignal,
  input = '',
): AsyncGenerator<string> {
  signal.throwIfAborted();
  const { commandTimeoutMs, outputBytesMax } = volumeEngineLimits;
  const silence = new AbortController();
  const timer = setTimeout(
    () => silence.abort(new Error(`no progress for ${commandTimeoutMs / 1_000} s`)),
    commandTimeoutMs,
  );
  const stop = AbortSignal.any([signal, silence.signal]);
  const child = spawn(program, args, { cwd: '/', env: toolEnvironment() });
  const closed = once(child, 'close', { signal: stop });
  closed.catch(() => undefined);
  let errors = '';
  child.stderr.setEncoding('utf8').on('data', (text: string) => {
    errors = (errors + text).slice(-outputBytesMax);
  });
  child.stdin.on('error', () => undefined).end(input);
  try {
    for await (const line of createInterface({ input: child.stdout, signal: stop })) {
      timer.refresh();
      yield line;
    }
    stop.throwIfAborted();
    const [code] = await closed;
    if (code !== 0)
      throw new Error(errors.trim().split('\n').at(-1)?.slice(0, 400) || `${program} exited with code ${code}`);
  } finally {
    clearTimeout(timer);
    child.kill('SIGKILL');
  }
}
