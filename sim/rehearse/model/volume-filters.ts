// Kubernetes' scheduler filters for zone labels and the limit on attached disks. Unlike Shoal's own, the second accepts
// a node without a CSINode, such as one that a rehearsal adds.

import { content } from '../../../actors/leader/scheduler/plugin.ts';
import type { Filter } from '../../../actors/leader/scheduler/plugin.ts';
import type { ClusterView, NodeView } from '../../../actors/leader/scheduler/view.ts';
import { listAt, numberAt, textAt } from '../../../cluster/objects/fields.ts';
import type { PersistentVolume } from '../../../cluster/objects/kinds/storage.ts';
import type { Pod } from '../../../cluster/objects/types.ts';
import { ofKind } from '../copy/types.ts';
import type { Snapshot } from '../copy/types.ts';
import { isInZoneOf, volumesOf } from './volumes.ts';

export const volumeFilters = (snapshot: Snapshot): Filter[] => [volumeZone, volumeLimits(snapshot)];

const volumeZone: Filter = {
  name: 'VolumeZone',
  helpedBy: () => false,
  prepare({ pod }, view) {
    const volumes = volumesOf(pod, view.storage);
    if (volumes.length === 0) return null;
    return ({ node }) =>
      volumes.every(({ volume }) => isInZoneOf(volume, node)) ? content : ['node(s) had no available volume zone'];
  },
};

function volumeLimits({ objects }: Snapshot): Filter {
  const limits = new Map(
    ofKind(objects.foundation, 'CSINode').flatMap((node) =>
      listAt(node, 'spec.drivers').map(
        (driver) => [`${node.metadata.name}/${textAt(driver, 'name')}`, numberAt(driver, 'allocatable.count')] as const,
      ),
    ),
  );
  const disksOf = (pod: Pod, view: ClusterView): PersistentVolume[] =>
    volumesOf(pod, view.storage)
      .map(({ volume }) => volume)
      .filter(({ spec }) => spec.csi !== undefined);

  function exceeds(own: readonly PersistentVolume[], { name }: NodeView, view: ClusterView): boolean {
    const pods = [...(view.podsByNode.get(name) ?? [])].flatMap((key) => view.pods.get(key)?.pod ?? []);
    const attached = [...new Set([...own, ...pods.flatMap((pod) => disksOf(pod, view))])];
    return own.some(
      ({ spec: { csi } }) =>
        attached.filter(({ spec }) => spec.csi?.driver === csi?.driver).length >
        (limits.get(`${name}/${csi?.driver}`) ?? Infinity),
    );
  }

  return {
    name: 'NodeVolumeLimits',
    helpedBy: () => false,
    prepare({ pod }, view) {
      const own = limits.size === 0 ? [] : disksOf(pod, view);
      return own.length === 0
        ? null
        : (node) => (exceeds(own, node, view) ? ['node(s) exceed max volume count'] : content);
    },
  };
}
