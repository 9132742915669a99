// Proposes the class `replicated` for an application that a local claim ties to one node.

import { replicatedLimits } from '../../cluster/limits/replicated-volumes.ts';
import { replicatedClassName, replicatedProvisioner } from '../../cluster/objects/kinds/replicated-class.ts';
import { claimNamesOf, localProvisioner } from '../../cluster/objects/kinds/storage.ts';
import type { PersistentVolume } from '../../cluster/objects/kinds/storage.ts';
import { ownersAmong } from './copy/owners.ts';
import { ofKind } from './copy/types.ts';
import type { Fix } from './fix.ts';
import type { Snapshot } from './snapshot.ts';
import type { Weakness } from './workload-fixes.ts';

/** `shoal volume move` copies the data, but restarts the pod, so nothing may be kept outside the claims. */
export function volumeFixes({ platform, objects, nodes, down }: Snapshot, weakness: Weakness): Fix[] {
  const {
    id,
    name,
    impacts,
    localData = [],
    workload: {
      metadata: { namespace = '' },
    },
  } = weakness;
  const isTied = impacts.some(({ outcome }) => outcome.obstacle === 'claim' && outcome.downSeconds === null);
  if (
    platform !== 'shoal' ||
    !isTied ||
    localData.length > 0 ||
    (weakness.tie ?? weakness.lacks) !== undefined ||
    nodes.length - down.length < replicatedLimits.copiesDefault
  )
    return [];
  const ownerOf = ownersAmong(objects.workloads),
    claims = objects.pods.filter((pod) => ownerOf(pod).id === id).flatMap(claimNamesOf);
  return ofKind<PersistentVolume>(objects.foundation, 'PersistentVolume').flatMap(
    ({ metadata, spec: { csi, claimRef } }) => {
      const claim = claimRef?.name ?? '';
      if (csi?.driver !== localProvisioner || claimRef?.namespace !== namespace || !claims.includes(claim)) return [];
      return {
        description: `Move the claim ${claim} of ${name}, with its data, to the class ${replicatedClassName}`,
        helps: [id],
        move: { namespace, claim, volume: metadata.name },
      };
    },
  );
}

export function asReplicated(volume: PersistentVolume): PersistentVolume {
  const { nodeAffinity, ...spec } = volume.spec,
    csi = { driver: replicatedProvisioner, volumeHandle: volume.metadata.name };
  return { ...volume, spec: { ...spec, csi, storageClassName: replicatedClassName } };
}
