// Merges logs by the times of their lines.

import { Readable } from 'node:stream';
import { ahead } from '../../client/at-once.ts';
import type { LogLine } from './runs.ts';

type Batches = AsyncIterable<readonly LogLine[]> | Iterable<readonly LogLine[]>;

export interface Log {
  /** No line is earlier. */
  readonly from: string;
  /** It is complete, and so small that it may be read before its time has come. */
  readonly isSmall?: boolean;
  read(): Batches;
}

/** Beyond this many overlapping logs, the others wait their turn, since the API limits a client's streams. */
const openMax = 32;
/** How many of the waiting logs are read ahead if they are small, so that each doesn't cost a round trip of its own. */
const aheadMax = 32;

/** `logs` are sorted by `from`. A large one is opened only when its time has come. Each keeps the order of its own lines. */
export async function* mergeLogs(logs: readonly Log[]): AsyncGenerator<LogLine[]> {
  const waiting = logs.toReversed(),
    open = new Map<AsyncIterator<readonly LogLine[]>, LogLine[]>();
  const early = new Map<Log, Promise<LogLine[]>>();
  async function* linesOf(log: Log): AsyncGenerator<readonly LogLine[]> {
    const lines = early.get(log);
    early.delete(log);
    if (lines === undefined) yield* log.read();
    else yield await lines;
  }
  function readAhead(): void {
    for (const log of waiting.slice(-aheadMax).toReversed())
      if (log.isSmall === true && !early.has(log)) early.set(log, ahead(allLines(log.read())));
  }
  let merged: LogLine[] = [];
  while (waiting.length > 0 || open.size > 0) {
    // Each list is reversed. An empty one comes first, so that it is filled.
    const timeOf = (lines: readonly LogLine[]): string => lines.at(-1)?.time ?? '';
    const first = open.size === 0 ? null : [...open].reduce((a, b) => (timeOf(b[1]) < timeOf(a[1]) ? b : a)),
      next = waiting.at(-1);
    if (next !== undefined && (first === null || (open.size < openMax && next.from <= timeOf(first[1])))) {
      readAhead();
      open.set(linesOf(next), []);
      waiting.pop();
    } else if (first !== null && first[1].length > 0) {
      merged.push(...first[1].splice(-1));
    } else if (first !== null) {
      yield merged;
      merged = [];
      const batch = await first[0].next();
      if (batch.done) open.delete(first[0]);
      else open.set(first[0], batch.value.toReversed());
    }
  }
}

export const allLines = async (batches: Batches): Promise<LogLine[]> => (await Readable.from(batches).toArray()).flat();

export const logOf = (lines: readonly LogLine[]): Log => ({ from: '', read: () => [lines] });
