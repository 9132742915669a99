// Whether a failure leaves a replicated volume enough copies to take writes.

import { replicatedLimits } from '../../../cluster/limits/replicated-volumes.ts';
import { quantityValue } from '../../../cluster/objects/quantity.ts';
import { isReplicatedVolume, redundancyOf } from '../../../cluster/objects/kinds/replicated-class.ts';
import { volumeSize } from '../../../cluster/objects/kinds/storage.ts';
import type { PersistentVolume } from '../../../cluster/objects/kinds/storage.ts';
import type { Pod } from '../../../cluster/objects/types.ts';
import type { Failure } from '../../../sdk/rehearsal.ts';
import { zonesOf } from '../../scenario/file/nodes.ts';
import type { Snapshot } from '../copy/types.ts';
import type { Model } from './model.ts';
import { volumesOf } from './volumes.ts';
import { witnessLabel } from '../../../cluster/objects/records/nodes/witness.ts';

export interface Stall {
  /** When a rebuilt copy lets writes go on, in seconds since the failure. Null: never. */
  readonly until: number | null;
  readonly reason: string;
}

/** The longest that one of the pod's volumes stalls. Null if none does. A drained node keeps serving its copies. */
export function stallOf({ snapshot, placer }: Model, pod: Pod, failure: Failure): Stall | null {
  if (failure.kind === 'drain' || failure.kind === 'change' || snapshot.platform !== 'shoal') return null;
  const alive = serversOf(snapshot).filter(
    ({ name }) => !snapshot.down.includes(name) && !failure.nodes.includes(name),
  ).length;
  const stalls = volumesOf(pod, placer.view.storage)
    .filter(({ volume }) => isReplicatedVolume(volume))
    .flatMap(({ claim, volume }) => {
      const { left, required } = copiesAfter(snapshot, volume, failure);
      if (left >= required) return [];
      const seconds =
        replicatedLimits.rebuildAfterMs / 1000 +
        (quantityValue(volumeSize(volume)) ?? 0) / replicatedLimits.rebuildBytesPerSecond;
      const reason = `its claim ${claim.metadata.name} is left with ${left} of the ${required} copies that writes need`;
      return { until: left === 0 || alive < required ? null : seconds, reason };
    });
  return stalls.sort((a, b) => (b.until ?? Number.MAX_VALUE) - (a.until ?? Number.MAX_VALUE))[0] ?? null;
}

const serversOf = ({ nodes }: Snapshot): Snapshot['nodes'] =>
  nodes.filter(({ labels }) => labels[witnessLabel] !== 'true');

/** Where the copies' nodes aren't known, the failure takes as many as their spread over zones allows. */
function copiesAfter(
  snapshot: Snapshot,
  volume: PersistentVolume,
  failure: Failure,
): { left: number; required: number } {
  const { down, copies: known } = snapshot;
  const nodes = serversOf(snapshot);
  const own = known[volume.metadata.name];
  if (own !== undefined)
    return { left: own.nodes.filter((node) => !failure.nodes.includes(node)).length, required: own.required };
  const redundancy = redundancyOf(volume);
  if (typeof redundancy === 'string') return { left: 0, required: 1 };
  const copies = Math.min(redundancy.copies, nodes.length),
    failed = nodes.filter(({ name }) => failure.nodes.includes(name));
  const inZones =
    failure.kind === 'zone' ? Math.ceil(copies / zonesOf(nodes).length) * zonesOf(failed).length : Infinity;
  return {
    left: Math.max(0, copies - down.length - Math.min(failed.length, inZones)),
    required: Math.min(redundancy.minCopies, copies),
  };
}
