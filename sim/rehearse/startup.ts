// How long an application's pods take from being placed until they are ready.

import { conditionOf } from '../../cluster/objects/conditions.ts';
import { parseTime } from '../../cluster/objects/time.ts';
import type { Pod } from '../../cluster/objects/types.ts';
import { applicationId, applicationOf, isAvailable } from '../runner/applications.ts';
import type { Cluster } from '../runner/cluster.ts';
import type { Startup } from './report.ts';

/** For applications whose pods don't tell. */
const assumedSeconds = 10;
/** A pod that became ready later than this has more likely failed a probe since it started. */
const plausibleSecondsMax = 900;

/** The median over the pods that have been ready since their first start. */
export function measureStartup(pods: readonly Pod[]): Startup {
  const times = pods.map(startupSeconds).filter((seconds) => seconds <= plausibleSecondsMax).sort((a, b) => a - b);
  const seconds = times[Math.floor(times.length / 2)];
  return seconds === undefined ? { seconds: assumedSeconds, source: 'assumed' } : { seconds, source: 'measured' };
}

function startupSeconds({ status }: Pod): number {
  // Unlike Ready, ContainersReady doesn't change when the node misses heartbeats.
  const ready = conditionOf(status?.conditions, 'ContainersReady');
  if (ready?.status !== 'True' || status?.containerStatuses?.some(({ restartCount }) => restartCount > 0)) return NaN;
  // Both times come from the node's clock.
  const ms = (parseTime(ready.lastTransitionTime) ?? NaN) - (parseTime(status?.startTime) ?? NaN);
  return Math.max(0, Math.round(ms / 1000));
}

/** Fills the returned map as a simulated cluster starts: the time of each application's slowest pod. */
export function recordStartups(cluster: Cluster): ReadonlyMap<string, Startup> {
  const startups = new Map<string, Startup>();
  /** By uid; null once the pod is counted. */
  const placedMs = new Map<string, number | null>();

  function look(pod: Pod): void {
    const { uid } = pod.metadata;
    if (pod.spec.nodeName !== undefined && !placedMs.has(uid)) placedMs.set(uid, cluster.nowMs());
    const sinceMs = placedMs.get(uid) ?? null;
    const workload = applicationOf(cluster.state(), pod);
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
