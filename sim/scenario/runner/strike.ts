// Begins one of a scenario's faults now, on whichever nodes or pods its targets stand for.

import type { Pod } from '../../../cluster/objects/types.ts';
import { targetNodes } from '../faults.ts';
import type { Blow } from '../faults.ts';
import { isPodTarget } from '../pod-target.ts';
import type { Cluster } from './cluster.ts';
import { degradePrograms } from './degrade.ts';
import type { Inject } from './inject.ts';
import { findPod, injectPodFault, podsNamedBy } from './pod-faults.ts';
import { displayName } from './result.ts';

export interface Strike {
  /** Such as `node node-1`. Empty if the targets matched nothing. */
  readonly hit: readonly string[];
  /** Null for pods that were killed or crashed, which recover by themselves. */
  readonly undo: (() => void) | null;
}

export async function strike(cluster: Cluster, inject: Inject, fault: Omit<Blow, 'forMs'>): Promise<Strike> {
  const { action, targets } = fault;
  if ((action === 'kill' || action === 'crash') && targets.some(isPodTarget)) {
    const pods = targets.flatMap((target) => findPod(cluster, target) ?? []);
    for (const pod of pods) await injectPodFault(cluster, action, pod);
    return { hit: pods.map(({ metadata }) => `pod ${displayName(metadata)}`), undo: null };
  }
  const { nodes, undo } = beginLasting(cluster, inject, fault, false);
  return { hit: nodes.map((name) => `node ${name}`), undo };
}

/** For a fault that stays in force until it is undone. `nodes` are those that it affects. */
export function beginLasting(
  cluster: Cluster,
  inject: Inject,
  { action, targets, by }: Omit<Blow, 'forMs'>,
  willEnd: boolean,
): { readonly nodes: readonly string[]; readonly undo: () => void } {
  if (by === undefined || !targets.some(isPodTarget)) {
    const nodes = nodesNamedBy(cluster, targets);
    return { nodes, undo: inject(action, nodes, willEnd, by) };
  }
  const pods = (): Pod[] => targets.flatMap((target) => podsNamedBy(cluster, target));
  const announce = (phase: 'begin' | 'end'): unknown =>
    cluster.events.emit('fault', [], phase, action, willEnd, { by, target: targets.join(', '), pods: pods() });
  announce('begin');
  const end = degradePrograms(cluster, (pod) => pods().includes(pod), by);
  return {
    nodes: [...new Set(pods().flatMap(({ spec }) => spec.nodeName ?? []))],
    undo() {
      end();
      announce('end');
    },
  };
}

export function nodesNamedBy(cluster: Cluster, targets: readonly string[]): string[] {
  const named = targets.flatMap<{ name: string }>((target) =>
    target === 'leader' ? (cluster.leader() ?? []) : targetNodes(target, [...cluster.nodes.values()]),
  );
  return [...new Set(named.map(({ name }) => name))];
}
