// The claims that are nearly full or hold more than their size, as `shoal status` lists them.

import { usedBytesAnnotation } from '../../../../cluster/objects/kinds/local-data.ts';
import { quantityValue } from '../../../../cluster/objects/quantity.ts';
import { localVolumeOf, storage, volumeSize } from '../../../../cluster/objects/kinds/storage.ts';
import type { PersistentVolume } from '../../../../cluster/objects/kinds/storage.ts';
import { fullnessOf, usedPercent } from '../../../../cluster/objects/records/volumes/volume-use.ts';
import { mebibytes } from '../../../../cluster/objects/values/amounts.ts';
import { list } from '../../../../cluster/state/query.ts';
import type { State } from '../../../../cluster/state/state.ts';
import { volumeSummaries } from '../../../../cluster/state/volumes/volume-summaries.ts';
import type { Problem } from '../../../peer/status.ts';

export const claimProblems = (state: State): Problem[] => [...overCapacity(state), ...nearlyFull(state)];

function nearlyFull(state: State): Problem[] {
  return volumeSummaries(state)
    .flatMap(({ claim, type, sizeBytes, use }) => {
      if (claim === null || !use || (type === 'local' && use.usedBytes > sizeBytes)) return [];
      const fullness = fullnessOf(use);
      if (fullness === null) return [];
      return {
        subject: `claim/${claim}`,
        percent: usedPercent(use),
        message: `Claim ${claim} ${fullness}. Delete some of its data, or expand it.`,
      };
    })
    .sort((a, b) => b.percent - a.percent)
    .map(({ subject, message }) => ({ reason: 'VolumeNearlyFull', subject, message }));
}

function overCapacity(state: State): Problem[] {
  const usedBytes = ({ metadata }: PersistentVolume): number => Number(metadata.annotations?.[usedBytesAnnotation]);
  return list<PersistentVolume>(state, storage.volumes)
    .filter(
      (volume) => localVolumeOf(volume) !== null && usedBytes(volume) > (quantityValue(volumeSize(volume)) ?? Infinity),
    )
    .sort((a, b) => usedBytes(b) - usedBytes(a))
    .map((volume) => {
      const { claimRef } = volume.spec;
      const [kind, name] =
        claimRef === undefined ? ['Volume', volume.metadata.name] : ['Claim', `${claimRef.namespace}/${claimRef.name}`];
      const message =
        `${kind} ${name} holds ${mebibytes(usedBytes(volume))} on ${localVolumeOf(volume)?.node}, more than its size of ` +
        `${volumeSize(volume)}. Delete some of its data, or expand it if the disk has room.`;
      return { reason: 'VolumeOverCapacity', subject: `${kind.toLowerCase()}/${name}`, message };
    });
}
