// The port that watches the disk of the node's local claims, and keeps a small reserve on it.

/** Each call with an `op` gets one reply. */
export interface DiskSpacePort {
  /** Replies with `space`. It is cheap enough to be called ten times a second. */
  read(op: string): void;
  /** Replies with `written`, and with `files`: those on this disk that the containers have open for writing. */
  listOpenFiles(op: string, containers: readonly string[]): void;
  /** Looks often for so long, and replies with `files`: new ones that the containers had open, and didn't delete soon. */
  watchOpenFiles(op: string, containers: readonly string[], forMs: number): void;
  /** Replies with the amount that the claim's files take, as `used`. It takes as long as `du` does. */
  walkClaim(op: string, handle: string, unit: SpaceUnit): void;
  /** Replies with the bytes in a folder of the node, as `used`, if it is on this disk. */
  walkNodeFolder(op: string, path: string): void;
  /** Grows or shrinks the reserve. It grows in the background, and ends with the peer. */
  setReserve(wanted: Amounts): void;
}

export type SpaceUnit = 'bytes' | 'inodes';
export type Amounts = Readonly<Record<SpaceUnit, number>>;

export interface DiskSpace {
  /** What can be written without the reserve. It includes deleted data, which is erased as the disk fills. */
  readonly free: Amounts;
  /** Zero inodes if the file system has no limit on them. */
  readonly capacity: Amounts;
  /** The node's eviction thresholds for this disk. */
  readonly threshold: Amounts;
  readonly reserve: Amounts;
  /** Whether containers' writable layers and logs are on this disk too, so that every pod writes to it. */
  readonly holdsLayers: boolean;
}

export interface OpenFile {
  readonly container: string;
  /** Differs between any two files, even if one reuses the other's inode. */
  readonly id: string;
  readonly bytes: number;
  /** Whether it goes with its pod: it is in a writable layer, an emptyDir or an image's VOLUME. */
  readonly isEphemeral: boolean;
  /** The folder that is mounted where the file is, as a path within its file system. */
  readonly mountRoot: string;
  /** The time since its creation. Very large if the file system does not record that. */
  readonly ageMs: number;
}

/** A field is absent if it couldn't be measured. */
export interface DiskSpaceReply {
  readonly space?: DiskSpace;
  readonly files?: readonly OpenFile[];
  /** The bytes that each container's processes have written to any disk since they started. */
  readonly written?: Readonly<Record<string, number>>;
  readonly used?: number;
}
