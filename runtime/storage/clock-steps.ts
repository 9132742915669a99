// Notices steps of the wall clock, after which files that have just changed look old.
//
// A session is too young to have seen the step before its start, so the peer passes on what it has seen.

/** The variable in which a session gets the peer's `earlierClockOffsetMs`. */
export const clockOffsetVariable = 'SHOAL_CLOCK_OFFSET_MS';

/** One write is at most 2 GiB, so this allows for a disk that takes 7 MB/s. */
const writeMsMax = 300_000;

interface Reading {
  readonly atMs: number;
  /** The wall clock minus the monotonic one. Only a step or a suspension changes it. */
  readonly offsetMs: number;
}

const monotonicMs = (): number => Number(process.hrtime.bigint()) / 1e6;
const read = (): Reading => ({ atMs: monotonicMs(), offsetMs: Date.now() - monotonicMs() });

function readingAtStart(): Reading {
  const atMs = monotonicMs() - performance.now();
  const inheritedMs = Number(process.env[clockOffsetVariable] ?? Infinity);
  return { atMs, offsetMs: Math.min(performance.timeOrigin - atMs, inheritedMs) };
}

let newer = readingAtStart();
let older = newer;

/** The least offset of two readings, one of which is older than any write that is under way, or than this process. */
export function earlierClockOffsetMs(): number {
  const now = read();
  if (now.atMs - newer.atMs > writeMsMax) [older, newer] = [newer, now];
  return Math.min(older.offsetMs, newer.offsetMs, now.offsetMs);
}

/** A write that is under way has given its file a later change time than this. */
export const oldestWriteStartMs = (): number => Math.floor(monotonicMs() + earlierClockOffsetMs() - writeMsMax);
