// What the log holds about replicated volumes. No API path leads to these objects, because a record holds a key.
// The leader writes all of a record, except that each node writes its own `report`s and removes its own `retired`
// entry. Every write expects the version that it saw, and with it the epoch.

import { objectKey, resourceName } from '../../../ids.ts';
import type { ObjectKey } from '../../../ids.ts';
import { newborn } from '../../objects.ts';
import type { Birth } from '../../objects.ts';
import type { KubeObject } from '../../types.ts';
import type { Doubt, DoubtfulResync, SaveOrder, SaveReport } from './volume-doubt.ts';

export const volumeRecords = resourceName('_shoal/replicatedvolumes');
export const storageNodes = resourceName('_shoal/storagenodes');
/** A record has the name of its PersistentVolume. */
export const recordKey = (name: string): ObjectKey => objectKey(volumeRecords, '', name);
export const storageNodeKey = (node: string): ObjectKey => objectKey(storageNodes, '', node);

/**
 * An epoch goes through these in order. The write set's stores stop serving earlier epochs (`fencing`), vote on their
 * differences if the epoch has a `vote` (`comparing`), are made equal to the primary (`syncing`) and start to track
 * changes (`marking`). Then the write set becomes the in-sync set, and a writer may run (`open`, `checkpointing`). An
 * epoch with too few copies for writes stays `blocked`.
 */
export type EpochPhase =
  | 'blocked'
  | 'fencing'
  | 'comparing'
  | 'syncing'
  | 'marking'
  | 'open'
  | 'checkpointing'
  | 'deleted';

export interface VolumeRecord extends KubeObject {
  /** The size of each copy. */
  readonly sizeBytes: number;
  /** The size of the file system; 0 until the volume has been formatted. */
  readonly formattedBytes: number;
  /** The size for which the copies of a mounted volume are reserving space. Needs feature level 12. */
  readonly reservingBytes?: number | null;
  /** Set if the volume is made for a restore. */
  readonly layout?: FilesystemLayout;
  readonly wantedCopies: number;
  /** Writes wait while fewer copies take them. Below the class's minimum only until the volume has first had that many. */
  readonly requiredCopies: number;
  readonly epoch: number;
  /** This epoch's secret, in hex. Only the engines of the nodes involved may get it. */
  readonly key: string;
  readonly phase: EpochPhase;
  /** The node whose copy is read, and from which others are resynced. Always in sync. */
  readonly primary: string | null;
  /** The latest mark that the write set was asked to take. */
  readonly mark: number;
  /** The latest mark at which the in-sync copies agreed; 0 if no writer has ever run. */
  readonly checkpoint: number;
  /** No writer can have run since the in-sync copies were last made equal. */
  readonly identical: boolean;
  /** How many copies, sessions and attachments have been named. */
  readonly serial: number;
  readonly copies: readonly Copy[];
  readonly attachment: Attachment | null;
  /** Copies that their nodes have yet to delete. */
  readonly retired: readonly { readonly node: string; readonly id: string }[];
  readonly comparison: Comparison | null;
  /** The copies of a `deleted` record whose files stay, because its PersistentVolume was deleted under `Retain`. */
  readonly retained?: readonly Copy[];
  /** The last epoch that has opened, or 0. Epochs set it from feature level 4 on, and the fields below wait for it. */
  readonly openedEpoch?: number;
  readonly vote?: Vote | null;
  /** The blocks in which the last comparison found `damaged` copies to differ. */
  readonly damagedBlocks?: readonly number[];
  /** An unreadable sector fails its block, and not its copy. Set from feature level 10, for which these wait too. */
  readonly repairsBlocks?: true;
  /** The unreadable blocks that the last vote could not repair, and the ids of the copies that took part in it. */
  readonly unrepaired?: { readonly blocks: readonly number[]; readonly voters: readonly string[] } | null;
  /** The owner has agreed that zeros replace the parts of these blocks that no current copy can read. */
  readonly acceptedLoss?: readonly number[];
  /** Names the copies' tables of hashes, from feature level 10. A salvage discards them, since it makes a new record. */
  readonly tables?: string;
  /** Entries have decided some of `damagedBlocks`, so two copies are enough for their repair. */
  readonly isDecidedByEntries?: boolean;
  /** When the next scrub is due, by the wall clock. */
  readonly scrubAtMs?: number;
  /** Tells of the last vote in which a copy won without a majority, until the next scrub. Below level 11, also of a resync. */
  readonly overruled?: string | null;
  /** Its copies save their own doubtful blocks. Set from feature level 11, for which `doubt` waits too. */
  readonly keepsDoubts?: true;
  readonly doubt?: Doubt | null;
  /**
   * When it was first mounted for databases alone, by the wall clock, or null until then. Unset if it was made before
   * feature level 11, or for a restore or a move.
   */
  readonly firstDatabaseMountMs?: number | null;
  /**
   * Whether the rule from below feature level 11 last chose to do without write-through. False for a later volume, and
   * unset until that rule has judged a mount that lasted into level 11.
   */
  readonly hadNoWriteThrough?: boolean;
  /** What is wrong with the file system, until it is mounted again. */
  readonly damage?: string | null;
  /** The repair that the owner has asked for. The volume as it was before is kept as a leftover with this id. */
  readonly repair?: string | null;
  /** The nodes that the pods had to leave, because they could not reach the copies from there. */
  readonly cutOff?: readonly string[];
  /** This epoch's stores also serve a writer that writes through. */
  readonly offersWriteThrough?: boolean;
  /**
   * The stores implement write-through by syncing after each write. That is safe on every QEMU, but nodes of release
   * 0.6.0 can't use it.
   */
  readonly syncsAfterWrite?: boolean;
  /** Its minimum of copies is lowered, and the cluster has had too few servers since. */
  readonly awaitsServers?: boolean;
  /** How often the cluster had been recovered when the leader last reviewed this record. */
  readonly recoveries?: number;
  /** Set by `shoal recover`, until a salvage. The nodes `lost` may have had later writes than the ones `kept`. */
  readonly unconfirmed?: { readonly lost: readonly string[]; readonly kept: readonly string[] };
  /**
   * The record from before a salvage, kept for undoing it until an epoch opens on the salvaged copy. Needs feature
   * level 7.
   */
  readonly beforeSalvage?: VolumeRecord | null;
  /** It was salvaged from a copy that wasn't in sync, so its leftovers may be newer. */
  readonly hasLostWrites?: boolean;
  /** Why the last salvage was undone. */
  readonly salvageFailure?: string;
}

/** A file system that has grown has more inodes and a smaller journal than a new one of its size, so more fits in it. */
export interface FilesystemLayout {
  readonly inodes: number;
  readonly journalMiB?: number;
}

/** Before the epoch goes on, its in-sync members give each block the contents that most of them have. */
export interface Vote {
  /** Null for all of them, which the members then hash side by side. */
  readonly blocks: readonly number[] | null;
  /** Without a majority, the primary wins. */
  readonly isFinal: boolean;
  /** It has been repeated with the copies that had kept failing. A leader that drops this only repeats it again. */
  readonly isRunoff?: true;
  /** It has ended in a doubtful tie, and becomes final once the other copies have saved their blocks. */
  readonly awaitsSaving?: true;
  /** It decides only the parts of `blocks` that a copy can't read. */
  readonly onlyUnreadable?: true;
}

export interface Copy {
  readonly node: string;
  /** Never reused, so that another file can't pass for this copy. */
  readonly id: string;
  /** It holds every write that was acknowledged and flushed. */
  readonly inSync: boolean;
  /** `member`: in this epoch's write set. `learner`: being resynced in the background. */
  readonly role: 'member' | 'learner' | 'idle';
  /** Null while idle, for a member whose session has broken, and for a learner that is ready to join. */
  readonly session: Session | null;
  /** The run of its store that the leader knows; null until the copy has been created. */
  readonly run: string | null;
  /** Its store has restarted under the current attachment, so it may lack writes that were not yet flushed. */
  readonly restarted: boolean;
  /** The last checkpoint in which this run took part. */
  readonly base: number | null;
  /**
   * Unlike `base`, this outlasts a restart of its store. The copy has every synced write from before the mark `since`,
   * unless its disk has gone back to before the mark `base`. So even while it is stale, it is current wherever the
   * primary has tracked no write since. With `isExact`, no unsynced write was missing at `since` either.
   */
  readonly agreed?: { readonly since: number; readonly base: number; readonly isExact?: true } | null;
  /** The blocks in which its disk has unreadable sectors. */
  readonly unreadable?: readonly number[];
  /** The last `scan` of its reports that `unreadable` includes. */
  readonly lastScan?: string;
  /** How many unreadable blocks have been rewritten since a scrub last found none. */
  readonly rewrittenBlocks?: number;
  /** How often its disk has been found rolled back. Each time, it gets a new table of hashes. */
  readonly rollbacks?: number;
  /** The owner has been told that its resync has doubtful blocks, so the store with this run may send them. */
  readonly takesDoubtfulFrom?: string | null;
  /** What the owner has been told. It is set and removed with `takesDoubtfulFrom`, from feature level 11. */
  readonly doubted?: DoubtfulResync | null;
  readonly toSave?: SaveOrder | null;
  /** It has been away for long, so the tables are compared once it has joined. Until then it abstains from votes. */
  readonly needsComparison?: boolean;
  /** The last mark that it was asked to take. */
  readonly lastMark: number;
  /** It differs from the primary only in what has changed there since this mark of the primary's store. */
  readonly caughtUp: string | null;
  /** Why it was last set aside, and how often in a row. `waiting` until it may be tried again. */
  readonly fault: (CopyFailure & { readonly count: number; readonly waiting: boolean }) | null;
  /**
   * `damaged`: a vote has yet to repair it. `disputed`: it differs from another, and there is no majority.
   * `copied`: it was made from a suspect copy, so it has no vote.
   */
  readonly suspect?: 'damaged' | 'disputed' | 'copied' | null;
  readonly report: CopyReport | null;
  /** Its file was a leftover of this other volume, and is renamed when it is first opened. */
  readonly takenFrom?: string;
}

/** One use of a store. A name is used once, so whatever an earlier user still has in flight is refused. */
export interface Session {
  readonly export: string;
  /** How the primary finds the differences: by both stores' changes since this checkpoint, by hashes, or by `caughtUp`. */
  readonly resync: number | 'hashes' | 'caughtUp' | 'none';
  /** For a learner, how many resyncs have come before this one. */
  readonly pass: number;
  /**
   * The learner is not overwritten until the members have been compared, with its hashes to break their ties.
   * Despite its stored name, this has nothing to do with witness nodes.
   */
  readonly isWitness?: boolean;
}

/** A counter that the writer sends to every copy's disk after writes. It shows how far a copy has got in an epoch. */
export interface Tick {
  readonly epoch: number;
  readonly count: number;
}

/** Of a transfer to the node `target`, or else of a survey of the node's own copy. */
export interface Progress {
  readonly target: string | null;
  readonly percent: number;
  /** Unset until there is a rate. Reported from feature level 9. */
  readonly amount?: { readonly doneBytes: number; readonly totalBytes: number; readonly leftMs: number };
}

export interface StoreAddress {
  readonly host: string;
  readonly port: number;
}

export interface CopyReport {
  /** Null while the store doesn't run. `problem` then says why. */
  readonly store: {
    readonly run: string;
    readonly address: StoreAddress;
    readonly lastMark: number;
    /** As of the store's start or its last fence. */
    readonly tick?: Tick;
  } | null;
  readonly problem: { readonly missing: boolean; readonly message: string } | null;
  /** The export that is served, and whose resync has been prepared. */
  readonly serving: string | null;
  /** Why the store serves its export without write-through, although the epoch offers write-through. */
  readonly writeThroughProblem?: string;
  readonly marks: readonly number[];
  /** The comparison or vote for which it has published hashes. */
  readonly hashed: string | null;
  /** From the primary: so much has changed since this checkpoint that it wants another. */
  readonly outgrown: number | null;
  /** From the primary. */
  readonly transfers: readonly Transfer[];
  /** From the primary. */
  readonly compared: readonly (ComparisonResult & {
    readonly id: string;
    readonly failure: string | null;
    readonly blamedNode?: string;
  })[];
  /** From the primary. */
  readonly finding?: Finding | null;
  readonly progress?: readonly Progress[];
  readonly silent?: SilentStores;
  /** Its store has failed a read, and the node is scanning the copy for the cause. Or its disk has failed a refresh. */
  readonly hasReadError?: true;
  readonly scan?: Scan;
  readonly saved?: SaveReport;
  /** It has the space to grow to this size. */
  readonly reservedBytes?: number;
}

export interface Scan {
  readonly id: string;
  readonly unreadable: readonly number[];
}

/** The runs of the stores whose ports don't answer the reporting node. Only reported while `needsGreetings` holds. */
export type SilentStores = readonly string[];

/** The outcome of a vote or a comparison. A failure has no `node` if it was only interrupted. */
export interface Finding {
  readonly id: string;
  readonly verdict: Verdict | null;
  readonly failure: { readonly node: string | null; readonly message: string } | null;
}

export interface Verdict {
  /** The nodes whose copies differed from a majority. */
  readonly outvoted: readonly string[];
  readonly undecidedBytes: number;
  /**
   * From a comparison, the blocks that differ, and from a vote, those without a majority. If there are more than a vote
   * repairs or a copy saves, only one more is listed.
   */
  readonly blocks: readonly number[];
  /** From a vote: the directory on the primary's node that has what was overwritten. */
  readonly savedIn: string | null;
  /** By node, the blocks that its copy can't read. A vote lists those that it could not repair. */
  readonly unreadable?: Readonly<Record<string, readonly number[]>>;
  /** From a vote: by node, how many blocks had unreadable parts rewritten. */
  readonly rewritten?: Readonly<Record<string, number>>;
  /** From a comparison: entries have settled some of `blocks`, and none has needed a third copy. */
  readonly isDecidedByEntries?: true;
}

/** What a resync has found by the tables of hashes. See `BlockPlan`. */
export interface Mismatch {
  readonly isDamaged: boolean;
  readonly doubtfulBlocks: number;
  /** Up to `savedBlocksMax` doubtful blocks, and how many of them hold data on the target. Those come first. */
  readonly listed?: { readonly blocks: readonly number[]; readonly held: number };
  /** Below feature level 11: the target's versions of doubtful blocks, on the primary's node. */
  readonly saved?: { readonly blocks: number; readonly directory: string };
}

export type Transfer = {
  readonly node: string;
  readonly export: string;
  /** The blocks that the primary could not read. */
  readonly unreadable?: readonly number[];
  readonly mismatch?: Mismatch;
} & (
  | { readonly outcome: 'synced'; readonly bytes: number; readonly rewrittenBlocks?: number }
  /** `blame` is null if the transfer was only interrupted, or has failed for `unreadable` or `mismatch`. */
  | (CopyFailure & { readonly outcome: 'failed'; readonly blame: 'source' | 'target' | null })
);

export interface CopyFailure {
  readonly message: string;
  /** Set if the copy's port could not be reached. */
  readonly isUnreachable?: boolean;
  /** It works, but holds up the writes. */
  readonly isSlow?: true;
  /** The copy is not at fault: it needs a block that the primary can't read. */
  readonly lacksSource?: true;
}

/** One mount of the file system. It outlives epochs, and its node need not hold a copy. */
export interface Attachment {
  readonly id: string;
  readonly node: string;
  /** The uids of the pods that may use it. Once it is empty, the node unmounts, and no pod is added again. */
  readonly pods: readonly string[];
  readonly report: AttachmentReport | null;
  /** Its node can't reach the copies, so its pods were evicted, and it must not wait to write out its cache. */
  readonly isAbandoned?: boolean;
  /**
   * With `through`, stores sync each write, and the file system sends no flushes. With `flush` or no value, stores sync
   * when the file system flushes. No writer starts while the mode is `undecided`. Once decided, the mode can only
   * change from `through` to `flush`.
   */
  readonly writeMode?: 'undecided' | 'through' | 'flush';
  readonly writeModeReason?: string;
  /** Its node takes `roundTripUs` from the kernel. */
  readonly hasKernelRoundTrip?: true;
  /** Its snapshots outlast a new epoch. Set if it began at feature level 9 or later. */
  readonly hasLastingSnapshots?: boolean;
  /** Its file system journals only metadata. Never set below feature level 10. */
  readonly skipsDataJournal?: boolean;
  /** It does so because all of its writers were databases. These two need feature level 11. */
  readonly isForDatabase?: true;
  readonly dataJournalReason?: string;
  /** Its node makes a device that can grow. Set if it began at feature level 12, which the next two need as well. */
  readonly canGrow?: true;
  /** The copies have grown since it was mounted. */
  readonly hasGrown?: true;
  /** Its pods have been told to stop, so that the file system grows at the next mount. No other pod joins. */
  readonly isRemounting?: true;
}

export interface AttachmentReport {
  readonly state: 'attaching' | 'formatted' | 'mounted' | 'released' | 'failed';
  /** Why it has failed, or can't be mounted. */
  readonly message: string;
  /** The epoch to which the remaining fields refer. */
  readonly epoch: number;
  /** The writer is gone or stuck, or can't complete a checkpoint. */
  readonly needsEpoch: boolean;
  /** Stores that fail or don't answer the writer. */
  readonly faults: readonly (CopyFailure & { readonly node: string })[];
  /** The latest mark after which the writer was flushed. */
  readonly flushed: number;
  /** The epoch whose writer put the last write on every member's disk, as the file system was unmounted. */
  readonly cleanEpoch?: number;
  /** To the most distant copy, for the choice of the write mode. It is 0 if no other node's copy has answered. */
  readonly roundTripUs?: number;
  /** Why the attachment's block device should not use write-through. */
  readonly writeThroughProblem?: string;
  /** Writes have been waiting for `stallReportMs`. */
  readonly isStalled?: boolean;
  /** `message` is about damage to the file system. */
  readonly isDamaged?: boolean;
  readonly silent?: SilentStores;
  /** The file system is mostly full, or soon will be. */
  readonly isFilling?: true;
  /** Writes are about to fail. Reported only with `growthRefusal`. */
  readonly isNearlyFull?: true;
  /** The size to which the file system has grown while mounted. */
  readonly grownBytes?: number;
  /** Why the kernel can't grow the file system while it is mounted. */
  readonly growthRefusal?: string;
}

/** A check that the in-sync copies equal the primary. Writes go on meanwhile, and what they touch is skipped. */
export interface Comparison {
  readonly id: string;
  readonly state: 'requested' | 'running' | 'done' | 'failed';
  /** The checkpoint at which it started. */
  readonly since: number;
  readonly message: string;
  /** The node whose copy made it fail. */
  readonly blamedNode?: string;
  readonly results: readonly ComparisonResult[];
  /** Unset if a user has asked for it. */
  readonly origin?: 'scrub' | 'resync';
  /** The exports of the learners that take part. */
  readonly witnesses?: readonly string[];
  readonly verdict?: Verdict;
}

export interface ComparisonResult {
  readonly node: string;
  readonly differingBytes: number;
  readonly skippedBytes: number;
}

/** Written by each node, and only once the cluster has a claim that is replicated, or may be. */
export interface StorageNode extends KubeObject {
  /** Why the node can neither hold nor mount such volumes, and what to do about it. */
  readonly problem: string | null;
  readonly freeBytes: number;
  /** How long the disk of its copies takes for a synced write. */
  readonly flushUs?: number;
  /** A daemon has run since before QEMU was upgraded. */
  readonly runsOldQemu?: boolean;
  /** The files on its disk that no record named as its copy. */
  readonly leftovers?: readonly CopyFile[];
}

/** The file of a copy, as its node finds it on its disk. */
export interface CopyFile {
  readonly volume: string;
  readonly id: string;
  readonly sizeBytes: number;
  readonly writtenAtMs: number;
}

/** The record of a volume that has no copies yet. */
export const newRecord = (
  name: string,
  wanted: Pick<VolumeRecord, 'sizeBytes' | 'wantedCopies' | 'requiredCopies'>,
  birth: Birth,
): VolumeRecord =>
  newborn(
    {
      apiVersion: 'shoal.dev/v1',
      kind: 'ReplicatedVolume',
      metadata: { name },
      ...wanted,
      formattedBytes: 0,
      epoch: 0,
      key: '',
      phase: 'blocked' as const,
      primary: null,
      mark: 0,
      checkpoint: 0,
      identical: true,
      serial: 0,
      copies: [],
      attachment: null,
      retired: [],
      comparison: null,
    },
    birth,
  );

export const newCopy = (node: string, id: string, inSync: boolean): Copy => ({
  node,
  id,
  inSync,
  role: 'idle',
  session: null,
  run: null,
  restarted: false,
  base: null,
  lastMark: 0,
  caughtUp: null,
  fault: null,
  report: null,
});

/**
 * Resets a copy whose store is about to stop. A `member` copy keeps its role, so the leader notices that the current
 * epoch has lost one of its stores.
 */
export const stoppedCopy = (copy: Copy): Copy => ({
  ...copy,
  role: copy.role === 'member' ? 'member' : 'idle',
  session: null,
  caughtUp: null,
  report: null,
});

export const copyOn = (record: VolumeRecord, node: string | null): Copy | undefined =>
  record.copies.find((copy) => copy.node === node);
export const writeSet = (record: VolumeRecord): readonly Copy[] =>
  record.copies.filter(({ role }) => role === 'member');
export const inSyncSet = (record: VolumeRecord): readonly Copy[] => record.copies.filter(({ inSync }) => inSync);
export const isOpen = ({ phase }: VolumeRecord): boolean => phase === 'open' || phase === 'checkpointing';
/** The size that the copies have, or are about to have. */
export const targetBytes = ({ sizeBytes, reservingBytes }: VolumeRecord): number => reservingBytes ?? sizeBytes;
export const isChecked = ({ openedEpoch }: VolumeRecord): boolean => openedEpoch !== undefined;
export const voters = (record: VolumeRecord): readonly Copy[] => writeSet(record).filter(({ inSync }) => inSync);

/** A lone voter has nothing to decide, except to replace what its owner has given up. */
export const needsBallots = (record: VolumeRecord): boolean =>
  voters(record).length > 1 || record.vote?.onlyUnreadable === true;

/** Whether the copy's store has been fenced for its current session, and is ready for it. */
export const isServing = ({ session, run, report }: Copy): boolean =>
  session !== null && report?.serving === session.export && report.store?.run === run;

export const hasMark = ({ run, report }: Copy, mark: number): boolean =>
  report?.store?.run === run && report.marks.includes(mark);

export const checkpointMark = (mark: number): string => `c${mark}`;
/** The mark that the primary takes before it resyncs a learner in this session. */
export const passMark = (session: Session): string => `p${session.export}`;

/** The record with a request for a comparison, whose outcome appears under the same id. */
export const withComparison = (record: VolumeRecord, id: string, origin?: Comparison['origin']): VolumeRecord => ({
  ...record,
  comparison: { id, state: 'requested', since: 0, message: '', results: [], ...(origin && { origin }) },
});

export const isComparing = ({ comparison }: VolumeRecord): boolean =>
  comparison?.state === 'requested' || comparison?.state === 'running';

/** Identifies the running comparison in reports. One that a new epoch interrupts starts over under another name. */
export const comparisonRun = ({ comparison }: VolumeRecord): string | null =>
  comparison?.state === 'running' ? runOf(comparison) : null;

export const runOf = ({ id, since }: Comparison): string => `${id}/${since}`;

/** The finished comparison for which this learner's present resync has waited, if any. */
export const comparisonBefore = ({ comparison }: VolumeRecord, { session }: Copy): Comparison | null =>
  comparison?.state === 'done' && comparison.witnesses?.includes(session?.export ?? '') ? comparison : null;

/** Identifies the vote that the primary should hold now. */
export const voteId = ({ phase, epoch, vote }: VolumeRecord): string | null =>
  phase === 'comparing' && vote ? `e${epoch}/${vote.isFinal ? 'final' : 'first'}` : null;

/** The name under which a member should publish the hashes of its copy now, if it should. */
export function hashRun(record: VolumeRecord, copy: Copy): string | null {
  const { phase, epoch, vote, copies } = record;
  if (copy.role !== 'member') return null;
  if (phase === 'comparing') {
    // For a repair, each voter finds out which parts of the listed blocks it can't read.
    const isAsked = vote?.blocks === null || record.repairsBlocks === true;
    return isAsked && copy.inSync && needsBallots(record) ? `e${epoch}` : null;
  }
  // While writes wait for a learner, the primary hashes its copy at the same time.
  if (phase === 'blocked') return copies.some(({ session }) => session?.resync === 'hashes') ? `e${epoch}` : null;
  return comparisonRun(record);
}
