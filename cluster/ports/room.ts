// The port through which deleted data gives way on the disk of the node's claims.

import type { Amounts } from './disk-space.ts';

export interface RoomPort {
  /** Gets one reply. It is cheap enough to be called ten times a second. */
  read(op: string): void;
  /** From now on, every other port counts so much as free on this disk, because it is erased when it is needed. */
  countAsFree(amounts: Amounts): void;
}

export interface Room {
  /** What can be written without erasing anything. */
  readonly free: Amounts;
  /** Zero inodes if the file system has no limit on them. */
  readonly capacity: Amounts;
  /** The node's eviction thresholds for this disk. */
  readonly threshold: Amounts;
}

export interface RoomReply {
  /** Absent if the disk couldn't be measured. */
  readonly room?: Room;
}
