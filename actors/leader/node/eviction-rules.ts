// The rules that decide whether, when and how fast pods leave failed nodes. The leader follows them, and the lab and
// rehearsals predict with them.

import { limits } from '../../../cluster/limits.ts';
import { failoverLimits } from '../../../cluster/limits/failover.ts';
import { tolerates } from '../../../cluster/objects/kinds/taints.ts';
import type { Taint, Toleration } from '../../../cluster/objects/types.ts';
import type { Timings } from '../../../cluster/state/timings.ts';
import { domainLabels } from '../../../cluster/objects/kinds/failure-domains.ts';
import type { SchedulingPolicy } from '../../../cluster/objects/records/scheduling-policy.ts';
import type { Labels } from '../../../cluster/objects/selector.ts';

/** How long the taint is tolerated: the shortest time that a matching toleration sets. Null if none matches. */
export function toleratedSeconds(tolerations: readonly Toleration[] | undefined, taint: Taint): number | null {
  const matching = (tolerations ?? []).filter((toleration) => tolerates(toleration, taint));
  if (matching.length === 0) return null;
  return Math.max(
    0,
    matching.reduce((least, { tolerationSeconds = Infinity }) => Math.min(least, tolerationSeconds), Infinity),
  );
}

/** With a toleration shorter than Kubernetes', a replica is deleted only once its replacement is ready. */
export const replacesFirst = ({ tolerationSeconds }: Timings): boolean =>
  tolerationSeconds < limits.defaultTolerationSeconds;

export const isMostlyDown = (down: number, all: number): boolean =>
  down > 2 && down * 100 >= all * limits.disruptedNodesPercent;

/** Too many nodes are down for their pods to find a place elsewhere. */
export const stopsEvictions = (down: number, all: number): boolean => down === all || isMostlyDown(down, all);

/** How many failed nodes lose their pods in each eviction interval. */
export const evictionBatchSize = (nodes: number): number =>
  Math.max(failoverLimits.evictionBatchNodesMin, Math.ceil((nodes * failoverLimits.evictionBatchPercent) / 100));

/** At the slow pace, one node of a zone loses its pods every `slowEvictionSeconds`. */
export type EvictionPace = 'normal' | 'slow' | 'stopped';

/** Kubernetes holds back in a zone that is mostly, but not wholly, down. */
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

/** The pace for each node that is down. Shoal holds back only where Kubernetes would and most of the cluster is down. */
export function evictionPaces(
  nodes: readonly NodeHealth[],
  rules: SchedulingPolicy['rules'] = 'shoal',
): Map<string, EvictionPace> {
  const isDown = (node: NodeHealth): boolean => node.isDown;
  const down = nodes.filter(isDown);
  const everywhere = (pace: EvictionPace): Map<string, EvictionPace> => new Map(down.map(({ name }) => [name, pace]));
  if (rules === 'shoal' && !stopsEvictions(down.length, nodes.length)) return everywhere('normal');
  const counted = nodes.filter(({ labels }) => !('node.kubernetes.io/exclude-disruption' in labels));
  if (counted.every(isDown)) return everywhere('stopped');
  const zones = [...Map.groupBy(counted, evictionZoneOf)];
  const paces = new Map(zones.map(([zone, all]) => [zone, zonePace(all.filter(isDown).length, all.length)]));
  return new Map(down.map((node) => [node.name, paces.get(evictionZoneOf(node)) ?? 'normal']));
}

/**
 * Higher goes first, off a failed node and through the scheduler's queue: by priority, then last replicas, then by
 * learned memory, up to a tebibyte. Priorities are whole numbers, so the fractions only break their ties.
 */
export const urgencyOf = (priority: number, isLastReplica: boolean, learnedBytes = 0): number =>
  priority + (isLastReplica ? 0.5 : 0) + 0.25 * Math.min(1, learnedBytes / 2 ** 40);
