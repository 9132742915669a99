// Whether so many nodes are down that evictions slow down or stop.

import { limits } from '../../limits.ts';
import { failoverLimits } from '../../limits/failover.ts';
import { memoize } from '../../memoize.ts';
import { isReadyNode } from '../../objects/conditions.ts';
import { domainLabels } from '../../objects/kinds/failure-domains.ts';
import { resources } from '../../objects/objects.ts';
import type { SchedulingPolicy } from '../../objects/records/applications/scheduling-policy.ts';
import type { Labels } from '../../objects/selector.ts';
import type { Node } from '../../objects/types.ts';
import { list } from '../query.ts';
import type { State } from '../state.ts';
import { createSubset } from '../grouping.ts';

export function paceOf(state: State, node: string, rules: SchedulingPolicy['rules'] = 'shoal'): EvictionPace {
  if (keepsPace(rules, downNodes(state).size, state.objects.count(resources.nodes))) return 'normal';
  return paces[rules](list<Node>(state, resources.nodes)).get(node) ?? 'normal';
}

export const downNodes = createSubset<Node>(resources.nodes, (node) => !isReadyNode(node));

export const healthOf = (node: Node): NodeHealth => ({
  name: node.metadata.name,
  labels: node.metadata.labels ?? {},
  isDown: !isReadyNode(node),
});

/** Memoized, because the pace is looked up for each pod of each failed node. */
const paces = {
  shoal: memoize((nodes: readonly Node[]) => evictionPaces(nodes.map(healthOf), 'shoal')),
  kubernetes: memoize((nodes: readonly Node[]) => evictionPaces(nodes.map(healthOf), 'kubernetes')),
};

export const isMostlyDown = (down: number, all: number): boolean =>
  down > 2 && down * 100 >= all * limits.disruptedNodesPercent;

/** Whether so many nodes are down that evictions stop, because the evicted pods would have nowhere to run. */
export const stopsEvictions = (down: number, all: number): boolean => down === all || isMostlyDown(down, all);

const keepsPace = (rules: SchedulingPolicy['rules'], down: number, all: number): boolean =>
  rules === 'shoal' && !stopsEvictions(down, all);

/** At the `slow` pace, each zone evicts the pods of only one node every `slowEvictionSeconds`. */
export type EvictionPace = 'normal' | 'slow' | 'stopped';

/** Kubernetes slows or stops evictions in a zone that is mostly, but not wholly, down. */
export function zonePace(down: number, all: number): EvictionPace {
  if (down === all || !isMostlyDown(down, all)) return 'normal';
  return all <= failoverLimits.smallZoneNodesMax ? 'stopped' : 'slow';
}

export interface NodeHealth {
  readonly name: string;
  readonly labels: Labels;
  readonly isDown: boolean;
}

const [regionLabel, zoneLabel] = domainLabels;

export const evictionZoneOf = ({ labels }: Pick<NodeHealth, 'labels'>): string =>
  `${labels[regionLabel] ?? ''}/${labels[zoneLabel] ?? ''}`;

/**
 * The eviction pace for each node that is down. Shoal slows or stops evictions only if Kubernetes would do so, and most
 * of the whole cluster is down too.
 */
export function evictionPaces(
  nodes: readonly NodeHealth[],
  rules: SchedulingPolicy['rules'] = 'shoal',
): Map<string, EvictionPace> {
  const isDown = (node: NodeHealth): boolean => node.isDown;
  const down = nodes.filter(isDown);
  const everywhere = (pace: EvictionPace): Map<string, EvictionPace> => new Map(down.map(({ name }) => [name, pace]));
  if (keepsPace(rules, down.length, nodes.length)) return everywhere('normal');
  const counted = nodes.filter(({ labels }) => !('node.kubernetes.io/exclude-disruption' in labels));
  if (counted.every(isDown)) return everywhere('stopped');
  const zones = [...Map.groupBy(counted, evictionZoneOf)];
  const paces = new Map(zones.map(([zone, all]) => [zone, zonePace(all.filter(isDown).length, all.length)]));
  return new Map(down.map((node) => [node.name, paces.get(evictionZoneOf(node)) ?? 'normal']));
}
