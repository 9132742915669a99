// What the log holds about replicated volumes. No API path leads to these objects, because a record holds a key.
// The leader writes all of a record, except that each node writes its own `report`s and removes its own `retired`
// entry. Every write expects the version that it saw, and with it the epoch.

import { objectKey, resourceName } from '../ids.ts';
import type { ObjectKey } from '../ids.ts';
import { newborn } from './objects.ts';
import type { Birth } from './objects.ts';
import type { KubeObject } from './types.ts';

export const volumeRecords = resourceName('_shoal/replicatedvolumes');
export const storageNodes = resourceName('_shoal/storagenodes');
/** A record has the name of its PersistentVolume. */
export const recordKey = (name: string): ObjectKey => objectKey(volumeRecords, '', name);
export const storageNodeKey = (node: string): ObjectKey => objectKey(storageNodes, '', node);

/**
 * An epoch goes through these in order. The write set's stores stop serving earlier epochs (`fencing`), are made equal
 * to the primary (`syncing`) and start to track changes (`marking`). Then the write set becomes the in-sync set, and
 * a writer may run (`open`, `checkpointing`). An epoch with too few copies for writes stays `blocked`.
 */
export type EpochPhase = 'blocked' | 'fencing' | 'syncing' | 'marking' | 'open' | 'checkpointing' | 'deleted';

export interface VolumeRecord extends KubeObject {
  /** The size of each copy. */
  readonly sizeBytes: number;
  /** The size of the file system; 0 until the volume has been formatted. */
  readonly formattedBytes: number;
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
  /** The last mark that it was asked to take. */
  readonly lastMark: number;
  /** It differs from the primary only in what has changed there since this mark of the primary's store. */
  readonly caughtUp: string | null;
  /** Why it was last set aside, and how often in a row. `waiting` until it may be tried again. */
  readonly fault: { readonly message: string; readonly count: number; readonly waiting: boolean } | null;
  readonly report: CopyReport | null;
}

/** One use of a store. A name is used once, so whatever an earlier user still has in flight is refused. */
export interface Session {
  readonly export: string;
  /** How the primary finds the differences: by both stores' changes since this checkpoint, by hashes, or by `caughtUp`. */
  readonly resync: number | 'hashes' | 'caughtUp' | 'none';
  /** For a learner, how many resyncs have come before this one. */
  readonly pass: number;
}

export interface StoreAddress {
  readonly host: string;
  readonly port: number;
}

export interface CopyReport {
  /** Null while the store doesn't run. `problem` then says why. */
  readonly store: { readonly run: string; readonly address: StoreAddress; readonly lastMark: number } | null;
  readonly problem: { readonly missing: boolean; readonly message: string } | null;
  /** The export that is served, and whose resync has been prepared. */
  readonly serving: string | null;
  readonly marks: readonly number[];
  /** The comparison for which it has published hashes. */
  readonly hashed: string | null;
  /** From the primary: so much has changed since this checkpoint that it wants another. */
  readonly outgrown: number | null;
  /** From the primary. */
  readonly transfers: readonly Transfer[];
  /** From the primary. */
  readonly compared: readonly (ComparisonResult & { readonly id: string; readonly failure: string | null })[];
}

export type Transfer = { readonly node: string; readonly export: string } & (
  | { readonly outcome: 'synced'; readonly bytes: number }
  /** `blame` is null if the transfer was only interrupted. */
  | { readonly outcome: 'failed'; readonly blame: 'source' | 'target' | null; readonly message: string }
);

/** One mount of the file system. It outlives epochs, and its node need not hold a copy. */
export interface Attachment {
  readonly id: string;
  readonly node: string;
  /** The uids of the pods that may use it. Once it is empty, the node unmounts, and no pod is added again. */
  readonly pods: readonly string[];
  readonly report: AttachmentReport | null;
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
  readonly faults: readonly { readonly node: string; readonly message: string }[];
  /** The latest mark after which the writer was flushed. */
  readonly flushed: number;
}

/** A check that the in-sync copies equal the primary. Writes go on meanwhile, and what they touch is skipped. */
export interface Comparison {
  readonly id: string;
  readonly state: 'requested' | 'running' | 'done' | 'failed';
  /** The checkpoint at which it started. */
  readonly since: number;
  readonly message: string;
  readonly results: readonly ComparisonResult[];
}

export interface ComparisonResult {
  readonly node: string;
  readonly differingBytes: number;
  readonly skippedBytes: number;
}

/** Written by each node, and only once the cluster has a replicated claim. */
export interface StorageNode extends KubeObject {
  /** Why the node can neither hold nor mount such volumes, and what to do about it. */
  readonly problem: string | null;
  readonly freeBytes: number;
  /** The files on its disk that no record named as its copy. From feature level 4. */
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

export const copyOn = (record: VolumeRecord, node: string | null): Copy | undefined =>
  record.copies.find((copy) => copy.node === node);
export const writeSet = (record: VolumeRecord): readonly Copy[] =>
  record.copies.filter(({ role }) => role === 'member');
export const inSyncSet = (record: VolumeRecord): readonly Copy[] => record.copies.filter(({ inSync }) => inSync);
export const isOpen = ({ phase }: VolumeRecord): boolean => phase === 'open' || phase === 'checkpointing';

/** Whether the copy's store has been fenced for its current session, and is ready for it. */
export const isServing = ({ session, run, report }: Copy): boolean =>
  session !== null && report?.serving === session.export && report.store?.run === run;

export const hasMark = ({ run, report }: Copy, mark: number): boolean =>
  report?.store?.run === run && report.marks.includes(mark);

export const checkpointMark = (mark: number): string => `c${mark}`;
/** The mark that the primary takes before it resyncs a learner in this session. */
export const passMark = (session: Session): string => `p${session.export}`;

/** The record with a request for a comparison, whose outcome appears under the same id. */
export const withComparison = (record: VolumeRecord, id: string): VolumeRecord => ({
  ...record,
  comparison: { id, state: 'requested', since: 0, message: '', results: [] },
});

/** Identifies the running comparison in reports. One that a new epoch interrupts starts over under another name. */
export const comparisonRun = ({ comparison }: VolumeRecord): string | null =>
  comparison?.state === 'running' ? `${comparison.id}/${comparison.since}` : null;
