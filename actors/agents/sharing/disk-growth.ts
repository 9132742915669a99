// Decides whose recent growth is filling a disk. Every amount is of one unit, bytes or inodes.

import { sharingLimits } from '../../../cluster/limits/sharing.ts';
import type { OpenFile, SpaceUnit } from '../../../cluster/ports/disk-space.ts';
import { sum } from '../../../cluster/sum.ts';

export interface Sample {
  readonly atMs: number;
  readonly amount: number;
}

/** Oldest first. */
export type Series = readonly Sample[];

export interface Writer {
  readonly uid: string;
  /** The sizes of its claims, as walks have found them. Pods that share a claim have the same object. */
  readonly claims: readonly Series[];
  /** The sizes of the node's folders in which it was seen to create files. The host or other pods may write there too. */
  readonly folders?: readonly Series[];
  /** The bytes that its containers have written, which is the most that it can have added to `folders`. */
  readonly written?: readonly Series[];
  /** The sizes of the files that it has open. They show growth sooner than a walk, and include deleted files. */
  readonly files: readonly Series[];
  /** Those of `files` that go with the pod. */
  readonly ephemeralFiles?: readonly Series[];
}

export interface Culprit {
  /** Several if they all may write to the claim that grew, and no open file shows which of them does. */
  readonly uids: readonly string[];
  /** What it has taken within the last hour, as far as it was measured. */
  readonly growth: number;
  /** Most of the growth goes with the pod, so that nothing but its eviction makes room. */
  readonly isEphemeral: boolean;
}

/**
 * The writer to stop, or null if the writers don't account for the disk's loss. `free` is the history of its free
 * space. Only the last part of the fall counts, so that a writer which grew earlier and is steady now is left alone.
 * That part is at least `fallShare` of what is left.
 */
export function culpritOf(
  unit: SpaceUnit,
  free: Series,
  now: Sample,
  writers: readonly Writer[],
  fallShare = 1 / 2,
): Culprit | null {
  const growthMin = sharingLimits.growthMin[unit];
  const fallMin = Math.max(growthMin, now.amount * fallShare);
  const start = free.findLast(({ amount }) => amount - now.amount >= fallMin);
  if (start === undefined || now.atMs - start.atMs > sharingLimits.growthWindowMs) return null;
  const fall = start.amount - now.amount;
  const since = (all: readonly Series[]): number => growthSince(all, start.atMs);
  const ranked = writers
    .map((writer) => ({ ...writer, ...growthOf(writer, start.atMs) }))
    // Pods that share a claim have the same growth in it, and the open files tell which of them writes.
    .sort((a, b) => b.growth - a.growth || since(b.files) - since(a.files) || (a.uid < b.uid ? -1 : 1));
  const [first] = ranked;
  if (first === undefined || first.growth < growthMin / 2) return null;

  if (growthOfAll(ranked, start.atMs) < fall / 2) return null;

  const { growth, ephemeralFiles = [] } = first;
  const grown = first.claims.filter((claim) => since([claim]) >= growth / 2);
  const sharers = ranked.filter((writer) => writer === first || writer.claims.some((claim) => grown.includes(claim)));
  const suspects = first.inFiles >= growth / 2 ? [first] : sharers;
  return {
    uids: suspects.map(({ uid }) => uid),
    growth: Math.max(growth, growthOf(first, now.atMs - sharingLimits.growthWindowMs, 'within').growth),
    isEphemeral: since(ephemeralFiles) > growth / 2,
  };
}

/** The growth of a claim or a folder counts only once, however many writers share it. */
function growthOfAll(writers: readonly Writer[], timeMs: number): number {
  const counted = new Set<Series>();
  let inFolders = 0;
  let elsewhere = 0;
  for (const writer of writers) {
    const own = { ...writer, claims: writer.claims.filter((claim) => !counted.has(claim)) };
    const { growth } = growthOf({ ...own, folders: [] }, timeMs);
    elsewhere += growth;
    inFolders += growthOf(own, timeMs).growth - growth;
    for (const claim of writer.claims) counted.add(claim);
  }
  const folders = new Set(writers.flatMap((writer) => writer.folders ?? []));
  return elsewhere + Math.min(inFolders, growthSince([...folders], timeMs));
}

/** `inFiles` is the part of a writer's growth that is traced to its processes, and not only to a claim that it mounts. */
function growthOf(writer: Writer, timeMs: number, baseline?: Baseline): { growth: number; inFiles: number } {
  const since = (all: readonly Series[] = []): number => growthSince(all, timeMs, baseline);
  const inFiles = Math.max(since(writer.files), Math.min(since(writer.folders), since(writer.written)));
  return { inFiles, growth: Math.max(since(writer.claims), inFiles) };
}

/** Whether growth counts from the last sample before a time, which may be much older, or from the first one after it. */
type Baseline = 'before' | 'within';

/** A series that began later counts from its first sample, because its size then may be years old. */
function growthSince(all: readonly Series[], timeMs: number, baseline: Baseline = 'before'): number {
  const startOf = (series: Series): Sample | undefined =>
    baseline === 'within'
      ? (series.find(({ atMs }) => atMs >= timeMs) ?? series.at(-1))
      : (series.findLast(({ atMs }) => atMs <= timeMs) ?? series[0]);
  return sum(all.map((series) => Math.max(0, (series.at(-1)?.amount ?? 0) - (startOf(series)?.amount ?? 0))));
}

export const withSample = (series: Series, sample: Sample): Series =>
  [...series, sample].slice(-sharingLimits.samplesMax);

/** Adds a listing, taken at `atMs`, to the sizes of open files. Files that have been closed are dropped. */
export function withOpenFiles(
  known: ReadonlyMap<string, Series>,
  files: readonly OpenFile[],
  atMs: number,
): Map<string, Series> {
  const atBirth = ({ ageMs }: OpenFile): Series => (ageMs < 0 ? [] : [{ atMs: atMs - ageMs, amount: 0 }]);
  return new Map(
    files.map((file) => {
      const series = known.get(file.id) ?? (file.ageMs < newFileMsMax ? atBirth(file) : []);
      return [file.id, withSample(series, { atMs, amount: file.bytes })];
    }),
  );
}

/** A file that is first seen at this age or less has grown by its whole size, even if that took one step. */
export const newFileMsMax = 10_000;
