// Whether a CSI driver has room for a new volume on a node, by the CSIStorageCapacity objects that it publishes.

import { csiDriverKey } from '../../../cluster/objects/csi.ts';
import { compareQuantities } from '../../../cluster/objects/quantity.ts';
import { matchesSelector } from '../../../cluster/objects/selector.ts';
import { requestedSize, selectedNodeAnnotation } from '../../../cluster/objects/storage.ts';
import type { PersistentVolumeClaim, StorageClass } from '../../../cluster/objects/storage.ts';
import type { Node } from '../../../cluster/objects/types.ts';
import type { StorageView } from './storage-view.ts';

export function capacityCheck(
  claim: PersistentVolumeClaim,
  storageClass: StorageClass,
  view: StorageView,
): (node: Node) => boolean {
  // Once provisioning has begun, the published capacity may already be less this volume.
  const isProvisioning = claim.metadata.annotations?.[selectedNodeAnnotation] !== undefined;
  if (isProvisioning || view.csiDrivers.get(csiDriverKey(storageClass.provisioner))?.spec?.storageCapacity !== true)
    return () => true;
  const topologies = [...view.capacities.values()]
    .filter(
      ({ storageClassName, capacity = '0', maximumVolumeSize = capacity }) =>
        storageClassName === storageClass.metadata.name &&
        (compareQuantities(maximumVolumeSize, requestedSize(claim)) ?? -1) >= 0,
    )
    .flatMap(({ nodeTopology }) => nodeTopology ?? []);
  return ({ metadata }) => topologies.some((selector) => matchesSelector(selector, metadata.labels));
}
