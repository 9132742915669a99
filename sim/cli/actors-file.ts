// `sim run --actors FILE`: writes each change of an actor's state as a line of JSON.

import { closeSync, openSync, writeFileSync } from 'node:fs';
import { messageOf } from '../../cluster/error-message.ts';
import { guardInspect, onStateChange } from '../scenario/runner/simulated/actors.ts';
import type { Inspect } from '../scenario/runner/simulated/actors.ts';
import { BadInput } from '../world/artefact.ts';

/** Lines per write. A system call for each line would slow the run down. */
const batchLines = 1_000;

/**
 * Calls `run` with an inspector that writes to `path`, or with undefined if there is no path. The file is flushed even
 * if `run` fails.
 */
export async function withActorsFile<T>(
  path: string | undefined,
  run: (inspect: Inspect | undefined) => T | Promise<T>,
): Promise<T> {
  if (path === undefined) return run(undefined);
  const file = writing(path, () => openSync(path, 'w'));
  const lines: string[] = [];
  const flush = (): void => writing(path, () => writeFileSync(file, lines.splice(0).join('')));
  const { inspect, rethrow } = guardInspect(
    onStateChange((change) => {
      if (lines.push(`${JSON.stringify(change, roundTimes)}\n`) >= batchLines) flush();
    }),
  );
  try {
    const result = await run(inspect);
    rethrow();
    return result;
  } finally {
    flush();
    closeSync(file);
  }
}

/** Rounds milliseconds to three decimals, because the simulator's resolution is a microsecond. */
const roundTimes = (_: string, value: unknown): unknown =>
  typeof value === 'number' ? Number(value.toFixed(3)) : value;

function writing<T>(path: string, work: () => T): T {
  try {
    return work();
  } catch (error) {
    throw new BadInput(`can't write ${path}: ${messageOf(error)}`);
  }
}
