// A position in a Docker log. The engine offers no offsets, and timestamps go backwards between stdout and stderr, so
// the cursor asks for the log's tail and looks in it for the last line that it has read.

import { containerLogLimits } from '../../../cluster/limits/container-logs.ts';
import { endsLine } from './log-records.ts';
import type { LogRecord } from './log-records.ts';

/** Reads the last `tail` records, or all if it is null. */
export type ReadLog = (tail: number | null) => AsyncIterable<LogRecord[]>;

/** Each call of the result yields the records that are new since the call before. */
export function createLogCursor(read: ReadLog, tailLines: number | null): () => AsyncGenerator<LogRecord[]> {
  /** The pieces of a long line can be identical, so the position is a line's end plus a number of pieces. */
  let anchor: LogRecord | null = null;
  let pastAnchor = 0;
  let firstTail = tailLines;
  let recentRecords = 0;

  function advance(records: LogRecord[]): LogRecord[] {
    for (const record of records) {
      if (anchor === null || (endsLine(record) && !isSame(record, anchor))) {
        anchor = record;
        pastAnchor = 0;
      } else {
        pastAnchor += 1;
      }
    }
    return records;
  }

  async function* begin(): AsyncGenerator<LogRecord[]> {
    // A reader that wants no old lines still needs one as its anchor.
    for await (const records of read(firstTail === 0 ? 1 : firstTail)) {
      advance(records);
      if (firstTail !== 0) yield records;
    }
    firstTail = null;
  }

  async function* resume(from: LogRecord): AsyncGenerator<LogRecord[]> {
    for (let tail = containerLogLimits.pollRecordsMin + pastAnchor + 2 * recentRecords; ; tail *= 8) {
      let seen = 0;
      let firstNew = Infinity;
      for await (const records of read(tail)) {
        const found = firstNew === Infinity ? records.findIndex((record) => isSame(record, from)) : -1;
        if (found >= 0) firstNew = seen + found + 1 + pastAnchor;
        yield advance(records.slice(Math.max(0, firstNew - seen)));
        seen += records.length;
      }
      recentRecords = Math.max(0, seen - firstNew);
      if (firstNew !== Infinity) return;
      if (seen < tail) throw new Error('the log was rotated faster than it was read; read it again');
    }
  }

  return () => (anchor === null ? begin() : resume(anchor));
}

const isSame = (a: LogRecord, b: LogRecord): boolean => a.stream === b.stream && a.bytes.equals(b.bytes);
