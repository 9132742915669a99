// The room port: reads the disk of the node's claims, and has the deleted data on it counted as free.

import { statfs } from 'node:fs/promises';
import { join } from 'node:path';
import type { Amounts } from '../../cluster/ports/disk-space.ts';
import type { HostEvent } from '../../cluster/ports/host.ts';
import type { Thresholds } from '../../cluster/ports/pressure.ts';
import type { Room, RoomPort, RoomReply } from '../../cluster/ports/room.ts';
import { singleFlight, thresholdOf } from '../host/pressure.ts';
import { noteErasable } from '../host/reserve-size.ts';

export interface RoomOptions {
  /** The peer's directory. */
  readonly dir: string;
  readonly thresholds: Thresholds | undefined;
  readonly deliver: (event: HostEvent<'room'>) => void;
}

export function createRoom({ dir, thresholds, deliver }: RoomOptions): RoomPort {
  let diskBlocks = 0;

  const readRoom = singleFlight(async (folder): Promise<Room> => {
    const { bsize, blocks, bavail, files, ffree } = await statfs(folder);
    diskBlocks = blocks;
    return {
      free: { bytes: bavail * bsize, inodes: ffree },
      capacity: { bytes: blocks * bsize, inodes: files },
      threshold: {
        bytes: thresholdOf(thresholds, 'nodefs.available', blocks * bsize),
        inodes: thresholdOf(thresholds, 'nodefs.inodesFree', files),
      },
    };
  });

  return {
    read(op) {
      void readRoom(join(dir, 'volumes'))
        .then(
          (room): RoomReply => ({ room }),
          (): RoomReply => ({}),
        )
        .then((event) => deliver({ type: 'host', port: 'room', op, event }));
    },
    countAsFree: (amounts: Amounts) => noteErasable({ ...amounts, diskBlocks }),
  };
}
