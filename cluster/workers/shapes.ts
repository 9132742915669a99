// Checks the types of what workers write into Shoal's own resources, which have no schema.

import { count, flag, having, listOf, oneOf, optional, orNull, text } from '../objects/values/shape.ts';
import type { Shape } from '../objects/values/shape.ts';
import { timeMsMax } from '../objects/values/time.ts';
import { jointProgress } from '../objects/records/backups/volume-task.ts';
import { progressSteps } from '../objects/records/backups/task-progress.ts';
import { isSnapshotRoom } from '../objects/records/backups/backup-margins.ts';

const blocks = listOf(count);
const byNode =
  (shape: Shape): Shape =>
  (value) =>
    having({})(value) && Object.values(value as object).every((each) => shape(each));
const mismatch = having({
  isDamaged: flag,
  doubtfulBlocks: count,
  listed: optional(having({ blocks, held: count })),
  saved: optional(having({ blocks: count, directory: text })),
});

const transfer: Shape = (value) =>
  having({ node: text, export: text, unreadable: optional(blocks), mismatch: optional(mismatch) })(value) &&
  (having({ outcome: oneOf('synced'), bytes: count, rewrittenBlocks: optional(count) })(value) ||
    having({ outcome: oneOf('failed'), blame: oneOf('source', 'target', null), message: text })(value));

const finding = having({
  id: text,
  verdict: orNull(
    having({
      outvoted: listOf(text),
      undecidedBytes: count,
      blocks,
      savedIn: orNull(text),
      unreadable: optional(byNode(blocks)),
      rewritten: optional(byNode(count)),
      isDecidedByEntries: optional(flag),
    }),
  ),
  failure: orNull(having({ node: orNull(text), message: text })),
});

export const isCopyReport = orNull(
  having({
    store: orNull(
      having({
        run: text,
        address: having({ host: text, port: count }),
        lastMark: count,
        tick: optional(having({ epoch: count, count })),
      }),
    ),
    problem: orNull(having({ missing: flag, message: text })),
    serving: orNull(text),
    marks: listOf(count),
    hashed: orNull(text),
    outgrown: orNull(count),
    transfers: listOf(transfer),
    compared: listOf(
      having({
        node: text,
        differingBytes: count,
        skippedBytes: count,
        id: text,
        failure: orNull(text),
        blamedNode: optional(text),
      }),
    ),
    hasReadError: optional(flag),
    reservedBytes: optional(count),
    scan: optional(having({ id: text, unreadable: blocks })),
    saved: optional(having({ name: text, directory: text, blocks: count, missed: count })),
    finding: optional(orNull(finding)),
    progress: optional(
      listOf(
        having({
          target: orNull(text),
          percent: count,
          amount: optional(having({ doneBytes: count, totalBytes: count, leftMs: count })),
        }),
      ),
    ),
    silent: optional(listOf(text)),
  }),
);

export const isAttachmentReport = orNull(
  having({
    state: oneOf('attaching', 'formatted', 'mounted', 'released', 'failed'),
    message: text,
    epoch: count,
    needsEpoch: flag,
    faults: listOf(having({ node: text, message: text, isUnreachable: optional(flag), isSlow: optional(flag) })),
    flushed: count,
    cleanEpoch: optional(count),
    roundTripUs: optional(count),
    isNearlyFull: optional(flag),
    isFilling: optional(flag),
    grownBytes: optional(count),
    growthRefusal: optional(text),
    isStalled: optional(flag),
    isDamaged: optional(flag),
    silent: optional(listOf(text)),
  }),
);

/** Its names become part of a path, and a date is made of its time. */
const copyFile = having({
  volume: isFileName,
  id: isFileName,
  sizeBytes: count,
  writtenAtMs: (value) => count(value) && Number(value) <= timeMsMax,
});

function isFileName(value: unknown): boolean {
  return typeof value === 'string' && /^\w[\w-]{0,252}$/.test(value);
}

export const isStorageReport = having({
  problem: orNull(text),
  freeBytes: count,
  flushUs: optional(count),
  runsOldQemu: optional(flag),
  leftovers: optional(listOf(copyFile)),
});

export const isHolderReport = having({
  report: (value) => oneOf(null, 'missing')(value) || having({ bytes: count, inodes: count })(value),
  hasConfirmed: (value) => value === undefined || value === true,
});

export const isAddressCheck = having({ phase: oneOf('active', 'refused'), usedBy: optional(text) });

export const isTaskProgress = having({
  phase: oneOf('preparing', 'stopping', 'running', 'holding', 'releasing', 'uploading', 'copied', 'done', 'failed'),
  attempts: count,
  isLive: optional(flag),
  isCopying: optional(flag),
  lacksRoom: optional(flag),
  lacksRestic: optional(flag),
  reached: optional(oneOf(...jointProgress)),
  pausedMs: optional(count),
  message: text,
  finishedAt: optional(text),
  warnings: optional(listOf(text)),
  progress: optional(
    having({ step: oneOf(...progressSteps), doneBytes: count, totalBytes: count, leftMs: orNull(count) }),
  ),
  saved: optional(
    having({
      repositoryId: text,
      consistency: oneOf('point-in-time', 'file-by-file'),
      pausedMs: count,
      room: optional(isSnapshotRoom),
      snapshot: orNull(
        having({
          id: text,
          bytes: count,
          diskBytes: optional(count),
          root: having({ uid: count, gid: count, mode: count }),
          layout: optional(having({ inodes: count, journalMiB: optional(count) })),
        }),
      ),
    }),
  ),
});

export const isSpareReport = having({
  node: text,
  isReady: flag,
  failure: optional(having({ image: text, reason: text })),
});
