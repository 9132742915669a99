// How near a claim's backup came to the limits at which it would fail.

import { count, flag, having, optional, text } from '../../values/shape.ts';

/** What a full copy of the volume takes on its node's disk, and what the disk could spare for it. */
export interface SnapshotRoom {
  readonly neededBytes: number;
  readonly spareBytes: number;
  /** The disk can't take that many more files, whatever their size. */
  readonly lacksInodes?: boolean;
}

export interface ClaimMargins {
  /** As `namespace/name`. */
  readonly claim: string;
  /** The name of the PersistentVolume that was measured, and the node that read it. */
  readonly volume: string;
  readonly node: string;
  readonly pausedMs: number;
  readonly pauseMsMax: number;
  readonly room?: SnapshotRoom;
}

/** A pause varies with the load far more than a volume's size does, so its warning comes earlier. */
const pauseShareMax = 0.5;
const roomShareMax = 0.8;

export const isPauseTight = ({ pausedMs, pauseMsMax }: ClaimMargins): boolean =>
  pauseMsMax > 0 && pausedMs > pauseShareMax * pauseMsMax;

export const isRoomTight = ({ room }: ClaimMargins): boolean =>
  room !== undefined && (room.lacksInodes === true || room.neededBytes > roomShareMax * room.spareBytes);

export const isSnapshotRoom = having({ neededBytes: count, spareBytes: count, lacksInodes: optional(flag) });

export const isClaimMargins = having({
  claim: text,
  volume: text,
  node: text,
  pausedMs: count,
  pauseMsMax: count,
  room: optional(isSnapshotRoom),
});
