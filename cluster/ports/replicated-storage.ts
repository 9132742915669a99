// The port for the engine that moves the data of replicated volumes. The peer decides; the engine only obeys.
//
//     file system → front → writer → one store per copy
//
// A store serves one copy over the network and tracks which ranges change. The writer acknowledges a write or a flush
// only once all of its stores have, and waits for a store that doesn't answer. After a store's error it answers
// nothing more. The front is the block device. While there is no writer it holds I/O, and it sends whatever was
// unacknowledged to the next one.
//
// With `writeThrough`, stores acknowledge a write only once it is on stable storage, and the front doesn't forward
// flushes. A write-through writer works only with stores that also serve with `writeThrough`. An ordinary writer behind
// a write-through front flushes after each write, unless the writer was started after `restore-barriers`.

import type {
  ComparisonResult,
  CopyFile,
  FilesystemLayout,
  Mismatch,
  Progress,
  StoreAddress,
  Tick,
  Verdict,
  Vote,
} from '../objects/records/volumes/replicated-volume.ts';
import type { TableUse } from '../objects/records/volumes/hash-table.ts';
import type { DoubtfulResync, SaveReport } from '../objects/records/volumes/volume-doubt.ts';
import type { VolumeUse } from '../objects/records/volumes/volume-use.ts';

/**
 * Every call gets one reply and is safe to repeat. What the calls start outlives the peer, and `status` finds it again.
 * For one volume, the `StoreCall`s run in the order in which they were made, and so do the `WriterCall`s. No other
 * call waits for another: `mount` may hang until a later `start-writer` has run, and `status` always answers.
 */
export interface ReplicatedStoragePort {
  call(op: string, call: StorageCall): void;
}

export type StorageCall = NodeCall | (VolumeCommand & { readonly volume: string });
export type VolumeCommand = { readonly call: 'status' } | StoreCall | TransferCall | WriterCall | DeviceCall;

/** These need no engine, and change nothing. */
export type InventoryCall =
  /** Replies with the `files` of all copies on the disk, sorted, whether or not a record names them. */
  | { readonly call: 'list-copies' }
  /** Replies with the `use` of the attachment's file system. Fails unless that is mounted. */
  | { readonly call: 'measure'; readonly volume: string; readonly attachment: string };

export type NodeCall =
  | InventoryCall
  /** Replies with the `volumes` that have a store, a writer or a front here. Needs no engine, and starts nothing. */
  | { readonly call: 'list' }
  /**
   * Replies with `freeBytes` for new copies, and their disk's `flushUs` if that could be measured. Fails if the engine
   * can't run here, and says what to install or change.
   */
  | { readonly call: 'capacity' };

export type StoreCall =
  /**
   * Starts a store for this copy, unless it runs on the node's address. A new store has a new `run`, no export and no marks. A copy that is
   * absent, or shorter than when it was last served, fails as `missing`. Only `create` makes one: zeroed, with all of
   * its space reserved, and durable before the reply. It never touches a copy that exists.
   *
   * With `takenFrom`, an absent copy is first taken over from that volume, which has a file with the same id.
   */
  | {
      readonly call: 'open-store';
      readonly copy: string;
      readonly sizeBytes: number;
      readonly create: boolean;
      readonly takenFrom?: string;
    }
  /**
   * Fences off earlier writers: closes the store's previous export, its connections and anything offered by `publish`,
   * so that no earlier write can land after the reply. Then grows the copy to `sizeBytes`, and serves it under the new
   * export name to holders of the key. With `ticks`, the store also accepts ticks (see the `tick` call).
   *
   * With `writeThrough`, the store flushes the copy, and accepts both write-through and ordinary writers. A store that
   * can't write through accepts only ordinary writers, and its status says why.
   */
  | {
      readonly call: 'serve';
      readonly export: string;
      readonly key: string;
      readonly sizeBytes: number;
      readonly ticks?: boolean;
      readonly writeThrough?: boolean;
      /**
       * Uses the write-through method of release 0.6.0, which block devices started by that release need. The method
       * can lose writes on QEMU 10.
       */
      readonly forOlderWriters?: boolean;
    }
  /**
   * Reserves the space for the copy to grow to `sizeBytes`, in place of any earlier reservation. The copy keeps its
   * length and its contents. Fails, and reserves nothing, unless that much is free for copies.
   */
  | { readonly call: 'reserve'; readonly sizeBytes: number }
  /** Starts to track all writes from now on, unless the mark exists. Stores `serial` durably as `lastSerial`. */
  | { readonly call: 'mark'; readonly mark: string; readonly serial?: number }
  | { readonly call: 'unmark'; readonly marks: readonly string[] }
  /** Stops the store and its transfers, and keeps the copy. */
  | { readonly call: 'close-store' }
  /**
   * Stops this copy's store, if it runs, and deletes the copy. The only call that deletes a copy's data. With
   * `keepsDoubtful`, what `save-blocks` has saved of it stays.
   */
  | { readonly call: 'delete-copy'; readonly copy: string; readonly keepsDoubtful?: boolean };

/**
 * These take as long as they need, and fail when they stop making progress. `serve`, `close-store` and `delete-copy` on
 * the same node abort them, and they then fail as `aborted`.
 */
export type TransferCall =
  | PublishCall
  | ResyncCall
  | CompareCall
  | VoteCall
  | RefreshCall
  | SaveCall
  /** Reads the whole copy, replies with its `unreadable` blocks, and clears `hasReadError`. `serve` doesn't abort it. */
  | { readonly call: 'scan' }
  /** Succeeds if a store's port greets a new connection within `timeoutMs`, whatever it serves. */
  | { readonly call: 'greet'; readonly node: string; readonly address: StoreAddress; readonly timeoutMs: number }
  /** Replies with the longest `roundTripUs` among the stores that answer within `timeoutMs`, or 0 if none does. */
  | {
      readonly call: 'time-round-trip';
      readonly addresses: readonly StoreAddress[];
      readonly timeoutMs: number;
      /** Otherwise the figure includes the time that the peer takes to notice an answer. */
      readonly asksKernel?: boolean;
    }
  /** Succeeds if the store answers a request within `timeoutMs`. Needs no local store. */
  | {
      readonly call: 'probe';
      readonly target: StoreTarget;
      readonly key: string;
      readonly timeoutMs: number;
      /** Unset for a read that a flush may follow. */
      readonly request?: 'read' | 'flush';
    };

/** Offers other nodes a description of the copy, next to the current export. Aborts and replaces the previous one. */
export interface PublishCall {
  readonly call: 'publish';
  /** Offers the ranges that changed since this mark, which are listed after any hashing. */
  readonly since: string | null;
  /** Offers hashes of the whole copy. */
  readonly hashes: boolean;
  readonly bytesPerSecond?: number;
  /** Hashes only these few, without waiting for other hashing on the node. */
  readonly blocks?: readonly number[];
  /** Offers the parts that can't be read, instead of failing, unless there are too many. */
  readonly listsUnreadable?: boolean;
  /** Offers the hashes as the copy's table, and reads only `blocks`, or else what the table lacks. */
  readonly table?: TableUse;
}

/**
 * Makes entries where the targets' tables agree with the local one, and saves that. Replies with the blocks that it knows
 * to be `unreadable`. `publish` aborts it too.
 */
export interface RefreshCall {
  readonly call: 'refresh-table';
  readonly table: TableUse;
  /** All other current copies. */
  readonly targets: readonly StoreTarget[];
  readonly key: string;
  /** The volume has no further copy. */
  readonly isComplete: boolean;
  /** First hashes, slowly, some of the blocks that have not been written since the last refresh. */
  readonly reads: boolean;
}

/**
 * Durably saves these blocks of the local copy on its own disk, as far as there is room, and replies with what it has
 * `saved`. A block that it has saved under this name before is left as it was then.
 */
export interface SaveCall {
  readonly call: 'save-blocks';
  readonly name: string;
  readonly blocks: readonly number[];
  /** What the copy has saved under any other name is deleted. */
  readonly keeps: readonly string[];
}

export interface Electorate {
  /** This node's name. */
  readonly node: string;
  readonly targets: readonly StoreTarget[];
  /** The nodes whose copies have no vote. */
  readonly abstaining: readonly string[];
  readonly key: string;
  /** Set if the copies have published their tables. */
  readonly table?: TableUse;
}

/**
 * Judges the hashes that this store and the others have published, and replies with a `verdict` and `results`. Leaves
 * out what has changed here since the mark, and the ranges that the others have published. Changes no copy.
 */
export interface CompareCall extends Electorate {
  readonly call: 'compare';
  readonly witnesses: readonly StoreTarget[];
  readonly since: string;
}

/**
 * Gives the listed blocks, or else those whose published hashes differ, the contents that `decideBlock` picks. Then
 * flushes every copy, and replies with a `verdict`. No writer may run. What a repair or a win without a majority
 * overwrites is saved first. `since` is a mark of the local store, if it has run without a break.
 */
export interface VoteCall extends Electorate, Vote {
  readonly call: 'vote';
  readonly since: string | null;
  readonly stallMs: number;
  /** Set if the voters have published the parts that they can't read. Those are rewritten, and read back. */
  readonly repairs?: {
    /** The nodes whose copies may lack writes that were not yet flushed. */
    readonly restarted: readonly string[];
    /** The parts of these blocks that no voter can read become zeros. */
    readonly zeroed: readonly number[];
  };
}

/**
 * Copies ranges from the local copy to the target, then flushes both, even if there was nothing to copy. Replies with
 * the `bytes` copied. The local copy may be written meanwhile. It fails, rather than waits, if the target goes away or
 * makes no progress for `stallMs`. A new call for the same node aborts the previous one.
 */
export interface ResyncCall {
  readonly call: 'resync';
  readonly target: StoreTarget;
  readonly key: string;
  readonly ranges: ResyncRanges;
  /** Null for no limit. */
  readonly bytesPerSecond: number | null;
  readonly stallMs: number;
  /** Without it, an unreadable part fails the local copy as a whole. */
  readonly ifUnreadable?: UnreadableRules;
}

/**
 * What a resync does about a part that the local copy can't read. The first rule that applies settles it. If none does,
 * the resync fails as `unreadable`. Either way, the reply lists the `unreadable` blocks.
 */
export interface UnreadableRules {
  /** The target keeps the part if it can read it, and neither store has tracked a write to it since this local mark. */
  readonly currentSince: string | null;
  /** The target is in sync, and keeps the parts of these blocks, which a vote could not repair. */
  readonly kept: readonly number[];
  /** The target gets zeros for the parts of these blocks. */
  readonly zeroed: readonly number[];
}

/** Where the local table differs from the one that the target has published, as `planBlock` decides. */
export interface TableRanges {
  readonly kind: 'tables';
  readonly table: TableUse;
  readonly isDisputed: boolean;
  readonly hasAbsentCopy: boolean;
  /** Without it, a resync that has doubtful blocks copies nothing, and fails as `doubtful`. */
  readonly sendsDoubtful: boolean;
  /**
   * What an earlier attempt has reported, if any. The resync also fails as `doubtful` if it finds more (see
   * `mustReportFirst`). Unset below feature level 11, where it saves the target's blocks itself, on the local disk.
   */
  readonly doubted?: DoubtfulResync | null;
}

export type ResyncRanges =
  | TableRanges
  /** What changed here since the mark. */
  | { readonly kind: 'ours'; readonly since: string }
  /** That, and the ranges that the target has published. */
  | { readonly kind: 'both'; readonly since: string }
  /** Where the local copy differs from the hashes that the target has published. */
  | { readonly kind: 'hashes' }
  /** The same, by the hashes that the local store has published. No writer may have run since. */
  | { readonly kind: 'published' }
  /**
   * Where the target differs from the hashes that the local store published for a comparison, and what changed here
   * since that comparison's mark. The resync fails if one of those blocks has changed without a write. If it has copied
   * the damage by then, it erases that block from the target. `passMark` must outlast the call.
   */
  | { readonly kind: 'compared'; readonly since: string; readonly passMark: string };

export type WriterCall =
  /** Kills any other writer, and starts one on these stores. It reads from the first. It is never restarted. */
  | {
      readonly call: 'start-writer';
      readonly epoch: number;
      readonly key: string;
      readonly stores: readonly StoreTarget[];
      readonly ticks?: boolean;
      readonly writeThrough?: boolean;
    }
  /** Kills the writer. The front must see no error. */
  | { readonly call: 'stop-writer' };

export type DeviceCall =
  /**
   * Creates the block device on the running writer. Fails while there is a front of another attachment. Its reads wait
   * for no store but a writer's first, if the running writer and the node's QEMU allow that. Without `canGrow`, the
   * device refuses `grow`, and release 0.11.0 can adopt it.
   */
  | {
      readonly call: 'start-front';
      readonly attachment: string;
      readonly writeThrough?: boolean;
      readonly canGrow?: boolean;
    }
  /** Makes a file system and flushes it. Does nothing if the device has one, and fails if it can't tell. */
  | { readonly call: 'format'; readonly layout?: FilesystemLayout }
  /**
   * Mounts the file system, after growing it to the size of the device if `grow` is set. Never formats. Also starts a
   * daemon that syncs the file system every `writeBackMs` if anything was written. Repeating the call restarts that
   * daemon.
   */
  | {
      readonly call: 'mount';
      readonly grow: boolean;
      readonly check?: FileSystemCheck;
      /** Journals only metadata. That is faster, but a crash can leave zeros at the end of a file. */
      readonly skipsDataJournal?: boolean;
    }
  /**
   * Durably grows the block device and its mounted file system to the size of the running writer's stores. Programs see
   * only a pause. Fails as `refused` if the kernel can't do that, and the file system then works as before.
   */
  | { readonly call: 'grow'; readonly sizeBytes: number }
  /** Turns write barriers back on: after the reply, the file system's flushes reach the stores. Needs a running writer. */
  | { readonly call: 'restore-barriers' }
  /** Writes out and flushes the file system, if one is mounted. */
  | { readonly call: 'sync' }
  /**
   * Succeeds once every write that reached any store before this call has reached all of them, and has been flushed.
   * Fails if this epoch's writer is gone or ever had an error, and as `busy` if it finds no such moment.
   */
  | { readonly call: 'flush'; readonly epoch: number }
  /**
   * Puts this epoch's next tick on the disks of all of its stores, and waits as long as the writer does. A tick that
   * may not have reached them all is sent again before the next one.
   */
  | { readonly call: 'tick'; readonly epoch: number }
  /**
   * Removes the mount and the front. Without `force` it first writes out and flushes the file system, however long
   * that takes. With it, pending I/O fails at once, as do the other device calls that are under way.
   * Replies with `cleanEpoch` if one writer has seen the file system through to its last flush.
   */
  | { readonly call: 'detach'; readonly force: boolean };

/** A file system that has recorded an error gets the repairs that are safe. If those don't do, the mount fails as `damaged`. */
export interface FileSystemCheck {
  /** Check it even if it has recorded none. */
  readonly isForced: boolean;
  /** Make every repair, after saving the volume on this node as a leftover copy with this id. */
  readonly repair: string | null;
}

export interface StoreTarget {
  readonly node: string;
  readonly address: StoreAddress;
  readonly export: string;
}

/** A part is null if it doesn't run. A front that has died stays, as failed, until `detach` has cleaned up after it. */
export interface StorageStatus {
  readonly store: StoreStatus | null;
  readonly writer: WriterStatus | null;
  readonly front: FrontStatus | null;
}

export interface StoreStatus {
  readonly copy: string;
  /** Differs for each start of a store, and stays the same when the peer restarts. */
  readonly run: string;
  readonly address: StoreAddress;
  readonly export: string | null;
  /** Why the store serves this export without the requested write-through. */
  readonly writeThroughProblem?: string;
  /** By mark, the size of the ranges that changed since. */
  readonly marks: Readonly<Record<string, number>>;
  /** See the call `mark`. It is 0 for a new copy. */
  readonly lastSerial: number;
  /** The copy's last tick when the store started or was last fenced. */
  readonly tick: Tick;
  /** The node has another address by now. */
  readonly hasMoved: boolean;
  /** The store has failed a read since the last `scan`. A writer gets no error for that, and repeats the read for ever. */
  readonly hasReadError?: boolean;
  /** Of the transfers that have been running for a while. */
  readonly progress: readonly Progress[];
}

export interface WriterStatus {
  readonly epoch: number;
  /** The node whose store serves its reads. */
  readonly reader?: string | undefined;
  /** For how long requests or a tick have been pending without any of them completing. */
  readonly stalledMs: number;
  /** For how long a tick has been pending. Flushes may hang like this while cached writes complete. */
  readonly tickMs: number;
  /** Changes whenever a write or a flush completes. */
  readonly writes: number;
  /** The nodes whose stores have answered with an error. */
  readonly failedNodes: readonly string[];
  /**
   * This writer was started before `restore-barriers`, so it still syncs every write. That is no longer needed, because
   * the block device now forwards the file system's flushes.
   */
  readonly syncsNeedlessly?: boolean;
}

export interface FrontStatus {
  readonly attachment: string;
  /** The directory that pods get, once mounted. It doesn't exist at any other time. */
  readonly path: string | null;
  /** Set for good once the front has died, or the file system has seen an I/O error or lost its mount. */
  readonly failure: string | null;
  /** The failure is that the file system has found itself damaged. */
  readonly isDamaged?: boolean;
  /** The file system is mounted without a write-back daemon: the daemon has died, or an older release made the mount. */
  readonly lacksWriteBack?: boolean;
  /** Of the mounted file system. */
  readonly use?: VolumeUse;
  /** Reads wait for no store but the writer's first. */
  readonly readsLocally?: boolean;
  /**
   * The block device doesn't forward flushes: it was started with `writeThrough`, and `restore-barriers` has not run.
   */
  readonly skipsFlushes?: boolean;
  /** Why the block device should not skip flushes, although it was started with `writeThrough`. */
  readonly writeThroughProblem?: string;
}

export interface StorageResult {
  readonly status?: StorageStatus;
  readonly volumes?: readonly string[];
  readonly freeBytes?: number;
  readonly flushUs?: number;
  /** With `freeBytes`: a daemon has run since before QEMU was upgraded. */
  readonly runsOldQemu?: boolean;
  readonly roundTripUs?: number;
  readonly files?: readonly CopyFile[];
  readonly use?: VolumeUse;
  readonly bytes?: number;
  /** Blocks of the local copy. */
  readonly unreadable?: readonly number[];
  /** From a resync: how many unreadable blocks of the target it has rewritten, and read back. */
  readonly rewrittenBlocks?: number;
  readonly mismatch?: Mismatch;
  readonly saved?: SaveReport;
  readonly verdict?: Verdict;
  readonly results?: readonly ComparisonResult[];
  readonly cleanEpoch?: number;
}

export interface StorageFailure {
  readonly ok: false;
  /** Shown to users, so it never holds a key. */
  readonly message: string;
  /** `source`: a transfer could not read the local copy. */
  readonly reason?: 'missing' | 'busy' | 'source' | 'aborted' | 'damaged' | 'unreadable' | 'doubtful' | 'refused';
  /** With the reason `doubtful`. */
  readonly mismatch?: Mismatch;
  /** With the reason `unreadable`: the blocks of the local copy. */
  readonly unreadable?: readonly number[];
  /** The node whose store has failed a vote or a comparison. */
  readonly node?: string;
}

export type StorageReply = (StorageResult & { readonly ok: true }) | StorageFailure;

/** Delivered without an op when a process ends or a store reports an error. The peer also polls, so it is only a hint. */
export interface StorageChanged {
  readonly changed: string;
}

export type StorageEvent = StorageReply | StorageChanged;
