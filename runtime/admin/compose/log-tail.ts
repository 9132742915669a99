// Finds the last lines of a replica, which may have run in many containers, without reading the logs of all of them.

import type { Run } from '../../../cluster/protocol/kept-logs.ts';
import { allLines, logOf, mergeLogs } from './merge-logs.ts';
import type { LogLine } from './runs.ts';

export type RunSize = Pick<Run, 'endedAtMs' | 'lines'>;

/** How many logs are asked for at once. It matters only for quiet services, and for nodes that don't tell the sizes. */
const runsAtOnceMax = 64;

/** `runs` are sorted by their start. `read` gets the last lines of one, and isn't called for those that can't have any. */
export async function lastLines<T extends RunSize>(
  runs: readonly T[],
  count: number,
  read: (run: T) => Promise<readonly LogLine[]>,
): Promise<LogLine[]> {
  let lines: LogLine[] = [];
  let unread = runs.filter((run) => run.lines !== 0).toReversed();
  // The running containers are always read, because their last lines say where following begins.
  const mayMatter = ({ endedAtMs = Infinity }: T): boolean =>
    endedAtMs === Infinity || lines.length < count || endedAtMs >= (lines[0] ? Date.parse(lines[0].time) : Infinity);
  while ((unread = unread.filter(mayMatter)).length > 0) {
    const batch = unread.splice(0, batchSize(unread, count - lines.length));
    const logs = await Promise.all(batch.map(read));
    const all = await allLines(mergeLogs([...logs.toReversed(), lines].map(logOf)));
    lines = all.slice(Math.max(0, all.length - count));
  }
  return lines;
}

/** How many of the newest runs are sure to have the missing lines. If none are missing, all that overlap are needed. */
function batchSize(newestFirst: readonly RunSize[], missing: number): number {
  let known = 0;
  const last = missing <= 0 ? -1 : newestFirst.findIndex(({ lines = 0 }) => (known += lines) >= missing);
  return Math.min(runsAtOnceMax, last < 0 ? Infinity : last + 1);
}
