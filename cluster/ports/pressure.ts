// The port that measures how much memory, disk and process IDs the node has left.

/** Each `measure` gets one reply. The adapter must not block the event loop. */
export interface PressurePort {
  /**
   * `containers`: the containers whose disk use is wanted too, which is slow to measure. `running`: all running
   * containers, if their memory should be measured. The adapter also applies their OOM ranks.
   */
  measure(op: string, containers: readonly string[], running?: readonly RunningContainer[]): void;
  /** Kills a container's processes without the engine, if this peer may signal them. There is no reply. */
  kill?(container: string): void;
  /** Suspends them in the same way. They resume even if the peer dies. A signal other than SIGKILL waits until then. */
  suspend?(container: string, forMs: number): void;
}

export interface RunningContainer {
  readonly id: string;
  /** The values from which to set the container's OOM score. If absent, the container keeps its current score. */
  readonly rank?: OomRank;
}

export interface OomRank {
  /** The `oom_score_adj` that Kubernetes would give the container. */
  readonly oomScoreAdj: number;
  /** Memory beyond its request that the container has held for a while, and that the OOM killer should overlook. */
  readonly creditBytes: number;
}

/** Kubernetes' eviction signals. `nodefs` holds the peer's directory and `imagefs` the runtime's. */
export type PressureSignal =
  | 'memory.available'
  | 'pid.available'
  | 'nodefs.available'
  | 'nodefs.inodesFree'
  | 'imagefs.available'
  | 'imagefs.inodesFree';

/** An amount, a share of the capacity, or the smaller of the two. */
export interface Threshold {
  readonly amount?: number;
  readonly percent?: number;
}

export type Thresholds = Readonly<Partial<Record<PressureSignal, Threshold>>>;

/** `containerfs` holds logs and images' VOLUMEs, if the runtime keeps them on a third disk. It has the thresholds of `imagefs`. */
export type Disk = 'nodefs' | 'imagefs' | 'containerfs';

/** What is on one file system. Two names of the same file system have the same contents. */
export interface DiskContents {
  /** emptyDirs and the pods' other files. */
  readonly holdsPods: boolean;
  readonly holdsImages: boolean;
  /** By container ID. Inodes are counted only while some disk is short of them. */
  readonly bytes: Readonly<Record<string, number>>;
  readonly inodes: Readonly<Record<string, number>>;
}

export type Signal = PressureSignal | 'containerfs.available' | 'containerfs.inodesFree';

export interface Supply {
  readonly available: number;
  readonly capacity?: number;
  /** The node is under pressure when less than this is available. */
  readonly threshold: number;
}

export interface PressureReading {
  /** A signal that can't be measured on this host is left out. */
  readonly signals: Readonly<Partial<Record<Signal, Supply>>>;
  /** Absent if everything is on one file system. */
  readonly disks?: Readonly<Partial<Record<Disk, DiskContents>>>;
  /** The size of the writable layer, logs, termination message and image VOLUMEs on all disks, by container ID. */
  readonly diskBytes: Readonly<Record<string, number>>;
  /** Memory without page cache, by the ID of each `running` container that could be measured. */
  readonly heldBytes?: Readonly<Record<string, number>>;
  /** How much of each `diskBytes` entry is log files. */
  readonly logBytes?: Readonly<Record<string, number>>;
  /** Why a container couldn't be measured, by its ID. */
  readonly diskErrors?: Readonly<Record<string, string>>;
}
