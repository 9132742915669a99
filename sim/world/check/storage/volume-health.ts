// Checks that a replicated volume isn't called usable while a running pod's request waits.

import { isRestarting } from '../../../../cluster/objects/records/applications/outages.ts';
import { objectKey } from '../../../../cluster/ids.ts';
import { resources } from '../../../../cluster/objects/objects.ts';
import { volumeRecords } from '../../../../cluster/objects/records/volumes/replicated-volume.ts';
import type { VolumeRecord } from '../../../../cluster/objects/records/volumes/replicated-volume.ts';
import type { Node } from '../../../../cluster/objects/types.ts';
import { get, list } from '../../../../cluster/state/query.ts';
import { volumeHealth } from '../../../../cluster/state/volumes/replicated-volumes.ts';
import type { State } from '../../../../cluster/state/state.ts';
import type { Report } from '../oracle.ts';

/** A pod runs only while its node can commit, so this is time enough for a report. */
const patienceMs = 20_000;

/** Returns a function to call after commits. A running pod renews its lease, so those keep coming. */
export function createVolumeHealthCheck(
  report: Report,
  oldestRequest: (node: string, volume: string, attachment: string) => object | undefined,
): (state: State, nowMs: number) => void {
  /** Since when a request has waited on a volume that was called usable. */
  const hiddenSinceMs = new WeakMap<object, number>();
  return (state, nowMs) => {
    if (state.objects.count(volumeRecords) === 0) return;
    for (const record of list<VolumeRecord>(state, volumeRecords)) {
      const { attachment, metadata } = record;
      const request = attachment === null ? undefined : oldestRequest(attachment.node, metadata.name, attachment.id);
      if (attachment === null || request === undefined) continue;
      const node = get<Node>(state, objectKey(resources.nodes, '', attachment.node)),
        { health } = volumeHealth(state, record);
      if (node === null || isRestarting(node) || (health !== 'Healthy' && health !== 'Degraded')) {
        hiddenSinceMs.delete(request);
        continue;
      }
      const sinceMs = hiddenSinceMs.get(request) ?? nowMs;
      hiddenSinceMs.set(request, sinceMs);
      if (nowMs - sinceMs > patienceMs)
        report(
          'healthy-takes-writes',
          `volume ${metadata.name} is ${health}, but a request on ${attachment.node} has waited for ${nowMs - sinceMs} ms`,
        );
    }
  };
}
