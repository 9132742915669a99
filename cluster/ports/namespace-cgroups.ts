// The port to the cgroups that hold each namespace's pods. The container engines create and remove them.

export interface NamespaceCgroupsPort {
  /** Gets one reply. */
  read(op: string, pods: readonly { readonly namespace: string; readonly uid: string }[]): void;
  /** Changes what differs. There is no reply: the next call repeats what has failed. */
  apply(settings: readonly CgroupSetting[]): void;
}

export interface CgroupReading {
  /** A pod without a cgroup is left out. */
  readonly groups: readonly TenantCgroup[];
  /** The node's process IDs. Absent if they can't be counted. */
  readonly pids?: { readonly available: number; readonly threshold: number } | undefined;
  /** Why the weights don't apply to the disk, although the node's setting asks for that. */
  readonly ioCostError?: string | undefined;
}

/** A namespace's cgroup, or that of a pod which an earlier release started beside those. */
export interface TenantCgroup {
  readonly path: string;
  readonly namespace: string;
  readonly pods: readonly PodCgroup[];
  /** Its processes and threads. Absent if the host has no controller for them. */
  readonly tasks?: TaskCount;
  /** The processor time so far. Only for a pod of an earlier release. */
  readonly cpuUs?: number;
}

export interface PodCgroup {
  readonly uid: string;
  readonly path: string;
  /** Counted only while the group is at its limit. */
  readonly tasks?: number;
}

export interface TaskCount {
  readonly current: number;
  /** Null if it has no limit yet. */
  readonly limit: number | null;
  /** It is at its limit, or has touched it since the last reading. */
  readonly hasHitLimit: boolean;
}

export type CgroupSetting =
  /** For a `TenantCgroup`. The weight is from 1 to 10,000, and applies to the processor and, if it is shared, the disk. */
  | { readonly path: string; readonly weight: number; readonly tasksMax?: number | null }
  /** For a pod within a namespace, in place of the sum of its containers' CPU shares. */
  | { readonly path: string; readonly cpuShares: number };
