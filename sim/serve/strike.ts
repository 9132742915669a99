// Begins one of a scenario's faults now, on whichever nodes or pods its targets stand for.

import type { Cluster } from '../scenario/runner/cluster.ts';
import type { Inject } from '../scenario/runner/inject.ts';
import { findPod, injectPodFault } from '../scenario/runner/pod-faults.ts';
import { displayName } from '../scenario/runner/result.ts';
import { targetNodes } from '../scenario/faults.ts';
import type { TimedFault } from '../scenario/faults.ts';
import { isPodTarget } from '../scenario/pod-target.ts';

export interface Strike {
  /** Such as `node node-1`. Empty if the targets matched nothing. */
  readonly hit: readonly string[];
  /** Null for pods, which recover by themselves. */
  readonly undo: (() => void) | null;
}

export async function strike(
  cluster: Cluster,
  inject: Inject,
  { action, targets }: Pick<TimedFault, 'action' | 'targets'>,
): Promise<Strike> {
  if ((action === 'kill' || action === 'crash') && targets.some(isPodTarget)) {
    const pods = targets.flatMap((target) => findPod(cluster, target) ?? []);
    for (const pod of pods) await injectPodFault(cluster, action, pod);
    return { hit: pods.map(({ metadata }) => `pod ${displayName(metadata)}`), undo: null };
  }
  const nodes = new Set(
    targets
      .flatMap<{ name: string }>((target) =>
        target === 'leader' ? (cluster.leader() ?? []) : targetNodes(target, cluster.spec.nodes),
      )
      .map(({ name }) => name),
  );
  return { hit: [...nodes].map((name) => `node ${name}`), undo: inject(action, [...nodes]) };
}
