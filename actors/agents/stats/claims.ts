// The use of this node's claims, under the kubelet's names.

import type { Family } from '../../../cluster/metrics.ts';
import { claimNamesOf } from '../../../cluster/objects/kinds/storage.ts';
import { rfc3339 } from '../../../cluster/objects/values/time.ts';
import type { Pod } from '../../../cluster/objects/types.ts';
import type { ClaimUse } from '../agent.ts';
import { familiesOf } from './snapshot.ts';
import type { Metric } from './snapshot.ts';

const inodesOf = ({ inodesUsed, inodesFree = 0 }: ClaimUse): number | undefined =>
  inodesUsed === undefined ? undefined : inodesUsed + inodesFree;

const metrics: readonly Metric<ClaimUse>[] = [
  ['kubelet_volume_stats_capacity_bytes', 'Bytes that the volume can hold.', (use) => use.capacityBytes],
  ['kubelet_volume_stats_available_bytes', 'Bytes left in the volume.', (use) => use.availableBytes],
  ['kubelet_volume_stats_used_bytes', 'Bytes in use in the volume.', (use) => use.usedBytes],
  ['kubelet_volume_stats_inodes', 'Inodes that the volume can hold.', inodesOf],
  ['kubelet_volume_stats_inodes_free', 'Inodes left in the volume.', (use) => use.inodesFree],
  ['kubelet_volume_stats_inodes_used', 'Inodes in use in the volume.', (use) => use.inodesUsed],
];

export const claimMetrics = (uses: readonly ClaimUse[]): Family[] =>
  familiesOf(
    metrics,
    uses.map((use) => [{ namespace: use.namespace, persistentvolumeclaim: use.name }, use]),
  );

/** The pod's claims, as entries of its `volume` list in /stats/summary. */
export const claimSummaries = (pod: Pod, uses: readonly ClaimUse[]): object[] =>
  (pod.spec.volumes ?? []).flatMap((volume) => {
    const [claim] = claimNamesOf({ ...pod, spec: { ...pod.spec, volumes: [volume] } });
    const use = uses.find(({ namespace, name }) => namespace === pod.metadata.namespace && name === claim);
    if (use === undefined) return [];
    const { atMs, namespace, name, ...figures } = use;
    return { time: rfc3339(atMs), ...figures, inodes: inodesOf(use), name: volume.name, pvcRef: { name, namespace } };
  });
