// Rehearsals no longer start manifests on simulated peers; see sim/rehearse/copy/pod-times.ts.

import type { Pod } from '../../../../../cluster/objects/types.ts';
import type { Startup } from '../../../../../sim/rehearse/report.ts';
import { applicationId, measuredWorkloadOf, isAvailable } from '../../../../../sim/scenario/runner/applications.ts';
import type { Cluster } from '../../../../../sim/scenario/runner/simulated/cluster.ts';

/** Fills the returned map as a simulated cluster starts: the time of each application's slowest pod. */
export function recordStartups(cluster: Cluster): ReadonlyMap<string, Startup> {
  const startups = new Map<string, Startup>();
  /** By uid; null once the pod is counted. */
  const placedMs = new Map<string, number | null>();

  function look(pod: Pod): void {
    const { uid } = pod.metadata;
    if (pod.spec.nodeName !== undefined && !placedMs.has(uid)) placedMs.set(uid, cluster.nowMs());
    const sinceMs = placedMs.get(uid) ?? null;
    const workload = measuredWorkloadOf(cluster.state(), pod);
    if (sinceMs === null || workload === null || !isAvailable(cluster, pod)) return;
    placedMs.set(uid, null);
    const id = applicationId(workload);
    const seconds = Math.max(startups.get(id)?.seconds ?? 0, Math.round((cluster.nowMs() - sinceMs) / 1000));
    startups.set(id, { seconds, source: 'assumed' });
  }

  cluster.events.on('containers', look);
  cluster.events.on('commit', (changes) => {
    for (const { object } of changes) if (object.kind === 'Pod') look(object as Pod);
  });
  return startups;
}
