// The port that measures how much memory, disk and process IDs the node has left.

/** Each `measure` gets one reply. The adapter must not block the event loop. */
export interface PressurePort {
  /** `containers`: the containers whose disk use is wanted too, which is slow to measure. */
  measure(op: string, containers: readonly string[]): void;
}

/** Kubernetes' eviction signals. `nodefs` holds the peer's directory and `imagefs` the runtime's. */
export type PressureSignal =
  | 'memory.available' | 'pid.available'
  | 'nodefs.available' | 'nodefs.inodesFree' | 'imagefs.available' | 'imagefs.inodesFree';

/** An amount, a share of the capacity, or the smaller of the two. */
export interface Threshold {
  readonly amount?: number;
  readonly percent?: number;
}

export type Thresholds = Readonly<Partial<Record<PressureSignal, Threshold>>>;

export interface Supply {
  readonly available: number;
  readonly capacity?: number;
  /** The node is under pressure when less than this is available. */
  readonly threshold: number;
}

export interface PressureReading {
  /** A signal that can't be measured on this host is left out. */
  readonly signals: Readonly<Partial<Record<PressureSignal, Supply>>>;
  /** The size of the writable layer and logs, by container ID. */
  readonly diskBytes: Readonly<Record<string, number>>;
  /** Why a container couldn't be measured, by its ID. */
  readonly diskErrors?: Readonly<Record<string, string>>;
}
