// Keeps the annotations in which this node's local volumes record their data.

import { sameContent } from '../../../../cluster/canonical.ts';
import { dataAnnotation, usedBytesAnnotation } from '../../../../cluster/objects/kinds/local-data.ts';
import { updateOp } from '../../../../cluster/objects/objects.ts';
import { localVolumeOf, storage } from '../../../../cluster/objects/kinds/storage.ts';
import type { PersistentVolume } from '../../../../cluster/objects/kinds/storage.ts';
import type { LocalSource, SetUpCall, VolumeReply } from '../../../../cluster/ports/volumes.ts';
import { list } from '../../../../cluster/state/query.ts';
import type { PeerServices } from '../../../core/services.ts';
import { callVolumes } from './calls.ts';

export const localVolumesOn = ({ state, self }: PeerServices): PersistentVolume[] =>
  list<PersistentVolume>(state(), storage.volumes).filter((volume) => localVolumeOf(volume)?.node === self.name);

/** A new volume is ready only once the cluster knows that it exists, so that it is never created a second time. */
export function setUpLocalVolume(
  services: PeerServices,
  call: SetUpCall,
  source: LocalSource,
  done: (reply: VolumeReply) => void,
): void {
  const unrecorded = (): PersistentVolume | undefined =>
    localVolumesOn(services).find(
      (volume) =>
        localVolumeOf(volume)?.handle === source.handle && volume.metadata.annotations?.[dataAnnotation] !== 'created',
    );
  callVolumes(services, call, (reply) => {
    const volume = reply.ok && source.mustExist !== true ? unrecorded() : undefined;
    if (volume === undefined) return done(reply);
    // Another pod of the claim may get there first.
    services.submit([updateOp(storage.volumes, volume, withDataRecord(volume))], null, ({ ok }) =>
      done(
        ok || unrecorded() === undefined
          ? reply
          : {
              ok: false,
              message: 'the new volume could not be recorded in the cluster; it is retried once writes succeed',
            },
      ),
    );
  });
}

/** Records that the volume's directory exists, and its size if that is over the capacity. */
export function withDataRecord(volume: PersistentVolume, usedBytes?: number): PersistentVolume {
  const { [usedBytesAnnotation]: _, ...others } = volume.metadata.annotations ?? {};
  const annotations = {
    ...others,
    [dataAnnotation]: 'created',
    ...(usedBytes !== undefined && { [usedBytesAnnotation]: String(usedBytes) }),
  };
  return sameContent(annotations, volume.metadata.annotations)
    ? volume
    : { ...volume, metadata: { ...volume.metadata, annotations } };
}
