// Carries out the faults of pods that last: pauses, cuts, and degraded networks and disks.

import type { Pod } from '../../../cluster/objects/types.ts';
import type { PathEnd, PathState } from '../../world/pods.ts';
import type { Degradation } from '../file/degradation.ts';
import type { Blow } from '../file/faults.ts';
import type { AnyCluster } from './any-cluster.ts';
import { adjust, together } from './overlap.ts';
import type { Undo } from './overlap.ts';
import { podsNamedBy } from './pod-faults.ts';

/** Tells by its uid whether a pod is meant. */
export type PodSet = (uid: string) => boolean;

/** The names of nodes, and targets of pods. */
interface FarSide {
  readonly nodes: readonly string[];
  readonly pods: readonly string[];
}

export interface Reach {
  /** Without it, everything else. */
  readonly far: FarSide | undefined;
  readonly direction: Blow['direction'];
}

/** The set of all pods that `pods` has given so far, so it includes those that are shutting down. */
export function followPods(cluster: AnyCluster, pods: () => readonly Pod[]): PodSet {
  const uids = new Set<string>();
  let revision = -1;
  function includes(uid: string): boolean {
    if (revision !== cluster.state().revision) for (const { metadata } of pods()) uids.add(metadata.uid);
    revision = cluster.state().revision;
    return uids.has(uid);
  }
  includes('');
  return includes;
}

/** The pause ends early if the kubelet replaces the frozen containers, as after a failed liveness probe. */
export function pausePod(cluster: AnyCluster, pod: Pod): Undo {
  const { uid } = pod.metadata;
  const resume = together([cluster.pods.pause(uid), silence(cluster, [pod])]);
  let isOver = false;
  function end(): void {
    if (isOver) return;
    isOver = true;
    cluster.events.off('containerEnded', endIfEmpty);
    resume();
  }
  function endIfEmpty(ended: Pod): void {
    if (ended.metadata.uid !== uid) return;
    const containers = cluster.hosts.containers(pod.spec.nodeName ?? '');
    if (!containers.some((each) => each.pod.uid === uid && each.state === 'running')) cluster.loop.after(0, end);
  }
  cluster.events.on('containerEnded', endIfEmpty);
  return end;
}

export function isolatePods(cluster: AnyCluster, pods: readonly Pod[], reach: Reach): Undo {
  const cut = disturb(
    cluster,
    followPods(cluster, () => pods),
    reach,
    { isCut: true },
  );
  return together([cut, silence(cluster, reach.far === undefined ? pods : [])]);
}

export function degradeNetwork(cluster: AnyCluster, includes: PodSet, reach: Reach, by: Degradation): Undo {
  const { latency = 0, loss = 0 } = by;
  return latency + loss === 0 ? () => {} : disturb(cluster, includes, reach, { delayMs: latency, loss });
}

export function degradeDisks(cluster: AnyCluster, matches: PodSet, by: Degradation): Undo {
  const { disk, diskLatency = 0, failedSyncs = 0 } = by;
  if (disk === undefined && diskLatency === 0 && failedSyncs === 0) return () => {};
  return cluster.pods.degradeDisks({ matches, isFull: disk === 'full', syncMs: diskLatency, failedSyncs });
}

/** Degrades the matching pods, including those that come to match later. */
export function degradePrograms(cluster: AnyCluster, matches: (pod: Pod) => boolean, by: Degradation): () => void {
  const entry = { matches, slowdown: by.slowdown ?? 1, errors: by.errors ?? 0 };
  cluster.degraded.add(entry);
  cluster.events.emit('reachability');
  return () => {
    cluster.degraded.delete(entry);
    cluster.events.emit('reachability');
  };
}

/** The pods that are cut off together still reach each other, whereas a bad network is bad between them too. */
function disturb(
  cluster: AnyCluster,
  includes: PodSet,
  { far: farSide, direction }: Reach,
  effect: Partial<PathState>,
): Undo {
  const isInside = ({ pod }: PathEnd): boolean => pod !== undefined && includes(pod);
  const isNamed = farSide === undefined ? () => true : endsAmong(cluster, farSide);
  const crosses = (near: PathEnd, far: PathEnd): boolean =>
    isInside(near) && isNamed(far) && !(effect.isCut && isInside(far));
  return cluster.pods.disturb({
    ...effect,
    matches: (from, to) => (direction !== 'in' && crosses(from, to)) || (direction !== 'out' && crosses(to, from)),
  });
}

function endsAmong(cluster: AnyCluster, { nodes, pods }: FarSide): (end: PathEnd) => boolean {
  const includes = followPods(cluster, () => pods.flatMap((target) => podsNamedBy(cluster, target)));
  return ({ node, pod }) => nodes.includes(node) || (pod !== undefined && includes(pod));
}

/** No client gets an answer from these pods. */
function silence(cluster: AnyCluster, pods: readonly Pod[]): Undo {
  function update(change: 1 | -1): void {
    for (const { metadata } of pods) adjust(cluster.silentPods, metadata.uid, change);
    cluster.events.emit('reachability');
  }
  update(1);
  return () => update(-1);
}
