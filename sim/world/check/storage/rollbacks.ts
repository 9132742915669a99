// Decides whether a volume may lose synced writes to a rollback of disks. It may only if no good copy could have
// prevented that: none was within reach, and the volume has waited for the absent ones as long as the manual promises.
// The same rule says which copies should have had a vote on a damaged block.

import type { CopyFile } from '../../ports/replicated/store.ts';

export interface PlacedFile {
  readonly node: string;
  readonly file: CopyFile;
  /** Its machine never returns. */
  readonly isGone: boolean;
  /** The key that its store accepts, if one serves it. Each epoch has its own. */
  readonly key: string | undefined;
}

export interface Rollback {
  /** The copies that took the volume's writes until the rollback, and still had every synced one after it. */
  readonly good: readonly CopyFile[];
  /** Ticks can't show it, so only a majority undoes it. */
  readonly isShort: boolean;
}

/** A volume at the moment of a loss. */
export interface Circumstances {
  readonly files: readonly PlacedFile[];
  /** The time since its last acknowledged write. It can't have waited for longer. */
  readonly stoppedMs: number;
  /** For how long the node has been within reach. Null if it has left the cluster. */
  reachableMs(node: string): number | null;
}

/** The manual's 10 s and 30 s, less a tenth for a fast clock. */
const awaitedMs = { agreeing: 9_000, tied: 27_000 };
/** Time for a node that returns to be seen, and for its copy's back-off to end. */
const noticeMs = 15_000;

/** Why the volume must not open on these files, which lack synced writes. Null if it may. */
export function objectionToOpening({ good }: Rollback, opened: readonly CopyFile[], now: Circumstances): string | null {
  for (const copy of now.files.filter(({ file }) => good.includes(file))) {
    const why = opened.includes(copy.file) ? 'took part' : reasonToCount(copy, awaitedMs.agreeing, now);
    if (why !== null) return `the good copy on ${copy.node} ${why}`;
  }
  return null;
}

/** Whether a good copy may lose this block to a rolled-back one, because no majority could have been had for it. */
export function isTie({ good, isShort }: Rollback, loser: CopyFile, block: number, now: Circumstances): boolean {
  const voting = now.files.filter(
    (copy) =>
      copy.file === loser ||
      copy.file.isRolledBack ||
      (good.includes(copy.file) && reasonToCount(copy, awaitedMs.tied, now) !== null),
  );
  const agreeing = voting.filter(({ file }) => file.blocks[block] === loser.blocks[block]);
  return isShort && agreeing.length * 2 <= voting.length;
}

/**
 * The current copies that have a say when `target` is overwritten: those served in its epoch, and those that the volume
 * could have had. The manual promises a wait for absent copies before a vote, but not before a rebuild.
 */
export function filesAtHand(target: CopyFile, now: Circumstances): PlacedFile[] {
  const current = currentFiles(now.files);
  const waitMs = current.includes(target) ? awaitedMs.tied : 0;
  const key = now.files.find(({ file }) => file === target)?.key;
  const isServed = (copy: PlacedFile): boolean => key !== undefined && copy.key === key;
  return now.files.filter(
    (copy) => current.includes(copy.file) && (isServed(copy) || reasonToCount(copy, waitMs, now) !== null),
  );
}

function reasonToCount({ node, isGone }: PlacedFile, waitMs: number, now: Circumstances): string | null {
  const reachableMs = now.reachableMs(node);
  if (isGone || reachableMs === null) return null;
  if (reachableMs >= noticeMs) return `had been within reach for ${Math.round(reachableMs)} ms`;
  return now.stoppedMs < waitMs ? `was awaited for only ${Math.round(now.stoppedMs)} ms` : null;
}

/** The copies that take the volume's writes, going by the marks and ticks on their disks. */
export const currentFiles = (files: readonly PlacedFile[]): CopyFile[] =>
  files
    .map(({ file }) => file)
    .filter(({ lastSerial, tick }) =>
      files.every(({ file }) => file.lastSerial <= lastSerial && file.tick.epoch <= tick.epoch),
    );
