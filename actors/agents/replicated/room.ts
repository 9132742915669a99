// A copy takes all of its space in one step, so deleted data has to give way before that, and not as the disk fills.

import type { VolumeRecord } from '../../../cluster/objects/records/volumes/replicated-volume.ts';
import type { VolumeCommand } from '../../../cluster/ports/replicated-storage.ts';
import type { PeerServices } from '../../core/services.ts';
import type { RoomMaker } from '../agent.ts';
import { callEngine } from '../pod/volumes/engine-calls.ts';

/** Calls `done` once the disk has room for what the command allocates, or nothing more can be erased. */
export function makeRoomFor(
  services: PeerServices,
  room: RoomMaker,
  record: VolumeRecord | null,
  command: VolumeCommand,
  done: () => void,
): void {
  if (record === null || room.offeredBytes() === 0) return done();
  const copy = allocatedCopy(record, command, services.self.name);
  if (copy === undefined) return done();
  callEngine(services, { call: 'list-copies' }, (reply) => {
    const files = reply.ok ? (reply.files ?? []) : [];
    const present = files.find(({ volume, id }) => volume === record.metadata.name && id === copy);
    const bytes = (command.call === 'reserve' ? command.sizeBytes : record.sizeBytes) - (present?.sizeBytes ?? 0);
    if (reply.ok && bytes > 0) room.makeRoom(bytes, done);
    else done();
  });
}

/** The id of the file that the command may create or grow. */
function allocatedCopy(record: VolumeRecord, command: VolumeCommand, node: string): string | undefined {
  if (command.call === 'open-store') return command.create ? command.copy : undefined;
  if (command.call === 'mount') return command.check?.repair ?? undefined;
  const copy = record.copies.find((each) => each.node === node);
  if (command.call === 'reserve') return copy?.id;
  if (command.call !== 'serve' || record.formattedBytes >= record.sizeBytes) return undefined;
  return copy?.report?.reservedBytes === record.sizeBytes ? undefined : copy?.id;
}
