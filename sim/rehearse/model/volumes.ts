// Where a pod's volumes can be used, and when another node may take them over.

import type { StorageView } from '../../../actors/leader/scheduler/storage-view.ts';
import type { ClusterView } from '../../../actors/leader/scheduler/view.ts';
import { at } from '../../../cluster/objects/fields.ts';
import { matchesNodeSelector } from '../../../cluster/objects/kinds/node-affinity.ts';
import type { SelectableNode } from '../../../cluster/objects/kinds/node-affinity.ts';
import { claimKey, claimNamesOf, volumeKey } from '../../../cluster/objects/kinds/storage.ts';
import type { PersistentVolume, PersistentVolumeClaim } from '../../../cluster/objects/kinds/storage.ts';
import type { KubeObject, Pod } from '../../../cluster/objects/types.ts';
import { ofKind } from '../copy/types.ts';

export interface Mounted {
  readonly claim: PersistentVolumeClaim;
  readonly volume: PersistentVolume;
}

export function volumesOf(pod: Pod, { claims, volumes }: StorageView): Mounted[] {
  return claimNamesOf(pod).flatMap((name) => {
    const claim = claims.get(claimKey(pod.metadata.namespace, name)),
      volume = volumes.get(volumeKey(claim?.spec.volumeName ?? ''));
    return claim === undefined || volume === undefined ? [] : { claim, volume };
  });
}

/** Each label with its older name. A value such as `a__b` allows several domains. */
const domainLabels = ['zone', 'region'].map((level) => [
  `topology.kubernetes.io/${level}`,
  `failure-domain.beta.kubernetes.io/${level}`,
]);

/** As in Kubernetes, a node without any such label passes. */
export function isInZoneOf(volume: PersistentVolume, node: SelectableNode): boolean {
  const valuesOf = ({ metadata }: SelectableNode): (string | undefined)[] =>
    domainLabels.map((keys) => keys.map((key) => metadata.labels?.[key]).find((value) => value !== undefined));
  const own = valuesOf(node);
  return (
    own.every((value) => value === undefined) ||
    valuesOf(volume).every((allowed, i) => allowed === undefined || allowed.split('__').includes(own[i] ?? ''))
  );
}

export const canReach = (volume: PersistentVolume, node: SelectableNode): boolean =>
  matchesNodeSelector(volume.spec.nodeAffinity?.required, node) && isInZoneOf(volume, node);

const diskTypes = [
  'awsElasticBlockStore',
  'gcePersistentDisk',
  'azureDisk',
  'cinder',
  'vsphereVolume',
  'iscsi',
  'fc',
  'rbd',
  'portworxVolume',
];

/**
 * Returns a function that names a claim of the pod whose disk another node still has attached. A disk stays attached
 * until the last pod that uses it there is gone, and a dead node never confirms that.
 */
export function attachmentCheck(
  foundation: readonly KubeObject[],
  view: ClusterView,
): (pod: Pod) => string | undefined {
  const unattached = new Set(
    ofKind(foundation, 'CSIDriver')
      .filter((driver) => at(driver, 'spec.attachRequired') === false)
      .map(({ metadata }) => metadata.name),
  );
  const isExclusive = ({ spec }: PersistentVolume): boolean =>
    !spec.accessModes?.some((mode) => mode.endsWith('Many')) &&
    (spec.csi === undefined ? diskTypes.some((type) => type in spec) : !unattached.has(spec.csi.driver));

  return (pod) =>
    volumesOf(pod, view.storage).find(
      ({
        claim: {
          metadata: { namespace, name },
        },
        volume,
      }) => {
        if (!isExclusive(volume) || (view.storage.users.get(claimKey(namespace, name)) ?? 0) < 2) return false;
        return [...view.pods.values()].some(
          ({ pod: other, node }) =>
            node !== pod.spec.nodeName &&
            other.status?.phase === 'Running' &&
            other.metadata.namespace === namespace &&
            claimNamesOf(other).includes(name),
        );
      },
    )?.claim.metadata.name;
}
