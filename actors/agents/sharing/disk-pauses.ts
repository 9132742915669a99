// Decides how long a pod that filled a disk stays stopped.
//
// It always restarts, because many programs clean up when they start. But each restart lets one that never stops
// growing take more of the neighbours' reserve. So its pause grows exponentially with what it has taken and kept.

import { sharingLimits } from '../../../cluster/limits/sharing.ts';
import type { ReachedLimit } from '../../../cluster/objects/records/nodes/reached-limits.ts';
import type { DiskSpace, SpaceUnit } from '../../../cluster/ports/disk-space.ts';
import { reserveSize, roomOn } from './disk-reserve.ts';

export interface Pauses {
  /** Call it with each reading of the disk. */
  observe(space: DiskSpace): void;
  /** Whether a pod of the namespace has restarted, and no room has been made since. */
  isRunaway(namespace: string, unit: SpaceUnit): boolean;
  /** The pause of a pod that is being stopped. `earlier` has its namespace's recent stops. */
  next(pod: StoppedPod, unit: SpaceUnit, earlier: readonly ReachedLimit[]): number;
  /** The pause of a pod that has now ended, lengthened for the reserve that went since its restart. */
  final(hold: ReachedLimit, space: DiskSpace): number;
  isOver(hold: ReachedLimit, space: DiskSpace, wallMs: number): boolean;
}

type StoppedPod = Pick<ReachedLimit, 'namespace' | 'uid'>;

export function createPauses(limits: () => readonly ReachedLimit[]): Pauses {
  /** The room at the restart of a namespace's pod. Null if more than the reserve has been free since. */
  let roomAtRestart = new Map<string, number | null>();

  function observe(space: DiskSpace): void {
    const before = roomAtRestart;
    roomAtRestart = new Map();
    for (const limit of limits().filter(({ pauseMs }) => pauseMs !== undefined)) {
      const unit = unitOf(limit);
      const key = keyOf(limit.namespace, unit);
      const known = before.get(key);
      if (known === undefined && limit.isHeld === true) continue;
      roomAtRestart.set(key, known === null || hasRoom(unit, space) ? null : (known ?? roomOn(unit, space)));
    }
  }

  function next({ namespace, uid }: StoppedPod, unit: SpaceUnit, earlier: readonly ReachedLimit[]): number {
    const { holdMsMin, holdMsMax, runawayHoldMsMax } = sharingLimits;
    const hadRoom = roomAtRestart.get(keyOf(namespace, unit)) === null;
    // A pod that hasn't restarted yet must soon get its chance to clean up, whatever another has done.
    const msMaxAfter = (stop: ReachedLimit): number => (hadRoom || stop.uid !== uid ? holdMsMax : runawayHoldMsMax);
    return Math.max(holdMsMin, ...earlier.map((stop) => Math.min(msMaxAfter(stop), 2 * (stop.pauseMs ?? 0))));
  }

  function final(hold: ReachedLimit, space: DiskSpace): number {
    const unit = unitOf(hold);
    const key = keyOf(hold.namespace, unit);
    const taken = Math.max(0, (roomAtRestart.get(key) ?? 0) - roomOn(unit, space));
    roomAtRestart.delete(key);
    if (taken === 0) return Math.min(sharingLimits.holdMsMax, hold.pauseMs ?? 0);
    const doublings = Math.floor((sharingLimits.holdDoublingsPerReserve * taken) / reserveSize(unit, space));
    return Math.min(sharingLimits.runawayHoldMsMax, (hold.pauseMs ?? 0) * 2 ** doublings);
  }

  function isOver(hold: ReachedLimit, space: DiskSpace, wallMs: number): boolean {
    const waitedMs = Math.abs(wallMs - hold.atMs);
    if (waitedMs >= (hold.pauseMs ?? 0)) return true;
    return waitedMs >= sharingLimits.holdMsMin && hasRoom(unitOf(hold), space);
  }

  const isRunaway: Pauses['isRunaway'] = (namespace, unit) =>
    typeof roomAtRestart.get(keyOf(namespace, unit)) === 'number';

  return { observe, isRunaway, next, final, isOver };
}

export const unitOf = ({ resource }: ReachedLimit): SpaceUnit => (resource === 'inodes' ? 'inodes' : 'bytes');

const keyOf = (namespace: string, unit: SpaceUnit): string => `${namespace}/${unit}`;

const hasRoom = (unit: SpaceUnit, space: DiskSpace): boolean => roomOn(unit, space) > reserveSize(unit, space);
