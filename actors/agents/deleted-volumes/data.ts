// Measures and erases this node's part of a deleted volume: a local volume's directory, or a replicated one's copy.

import { localVolumeOf } from '../../../cluster/objects/kinds/storage.ts';
import type { DeletedVolume, Holder } from '../../../cluster/objects/records/volumes/deleted-volume.ts';
import { isInUse } from '../../../cluster/state/volumes/leftovers.ts';
import type { PeerServices } from '../../core/services.ts';
import { callVolumes } from '../pod/volumes/calls.ts';
import { callEngine } from '../pod/volumes/engine-calls.ts';
import { localVolumesOn } from '../pod/volumes/local-data.ts';

const handleOf = ({ volume }: DeletedVolume): string => localVolumeOf(volume)?.handle ?? '';

/** `done` gets null if that has failed. It also learns whether the disk itself says that the data may be erased. */
export function measureData(
  services: PeerServices,
  record: DeletedVolume,
  holder: Holder,
  done: (report: Holder['report'], isMarked?: boolean) => void,
): void {
  const { copy } = holder;
  if (copy === undefined) {
    const marks = services.isStale?.() !== true && !isTakenOver(services, record, holder);
    return callVolumes(services, { call: 'measure-deleted', handle: handleOf(record), marks }, (reply) => {
      if (reply.ok && reply.isMissing) return done('missing');
      done((reply.ok && reply.amounts) || null, reply.ok && reply.isMarked);
    });
  }
  callEngine(services, { call: 'list-copies' }, (reply) => {
    if (!reply.ok) return done(null);
    const file = reply.files?.find(({ volume, id }) => volume === record.metadata.name && id === copy);
    done(file === undefined ? 'missing' : { bytes: file.sizeBytes, inodes: 1 });
  });
}

/** Unlike measuring, this is quick. `done` gets null if it has failed. */
export function hasData(
  services: PeerServices,
  record: DeletedVolume,
  holder: Holder,
  done: (isPresent: boolean | null) => void,
): void {
  if (holder.copy !== undefined)
    return measureData(services, record, holder, (report) => done(report && report !== 'missing'));
  callVolumes(services, { call: 'find-deleted', handle: handleOf(record) }, (reply) =>
    done(reply.ok ? reply.isMissing !== true : null),
  );
}

/** `done` gets why it has failed, or null. */
export function eraseData(
  services: PeerServices,
  record: DeletedVolume,
  { copy }: Holder,
  done: (failure: string | null) => void,
): void {
  const ended = (reply: { ok: true } | { ok: false; message: string }): void => done(reply.ok ? null : reply.message);
  if (copy === undefined) callVolumes(services, { call: 'delete-local', handle: handleOf(record) }, ended);
  else callEngine(services, { call: 'delete-copy', volume: record.metadata.name, copy }, ended);
}

/** Whether an administrator has given the data to another volume, for example by writing a PersistentVolume for it. */
export function isTakenOver(services: PeerServices, record: DeletedVolume, { node, copy }: Holder): boolean {
  if (copy !== undefined) return isInUse(services.state(), node, { volume: record.metadata.name, id: copy });
  return localVolumesOn(services).some((volume) => localVolumeOf(volume)?.handle === handleOf(record));
}
