// The room port on a simulated node. Its disk is that of the engine of replicated volumes, and has no limit on inodes.

import type { HostEvent } from '../../../cluster/ports/host.ts';
import type { Room, RoomPort } from '../../../cluster/ports/room.ts';
import type { SimScheduler } from './heap.ts';
import type { SimEngine } from './replicated/engine.ts';

type Disk = Pick<SimEngine, 'diskBytes' | 'freeBytes' | 'erasableBytes'>;

/** With the default eviction threshold. */
export const roomOn = (disk: Disk): Room => ({
  free: { bytes: Math.max(0, disk.freeBytes()), inodes: 0 },
  capacity: { bytes: disk.diskBytes, inodes: 0 },
  threshold: { bytes: Math.min(2 ** 30, Math.floor(disk.diskBytes / 10)), inodes: 0 },
});

export function openSimRoom(
  scheduler: SimScheduler,
  disk: Disk,
  deliver: (event: HostEvent<'room'>) => void,
): RoomPort {
  disk.erasableBytes = 0;
  return {
    read(op) {
      const event = { room: roomOn(disk) };
      scheduler.at(scheduler.nowMs() + 1, () => deliver({ type: 'host', port: 'room', op, event }));
    },
    countAsFree({ bytes }) {
      disk.erasableBytes = bytes;
    },
  };
}
