// Holds some empty nodes as spares, which only replace the lost pods of gangs. A spare that is used or fails is
// replaced by the next node that is empty, such as a repaired one.

import { policyPlugin } from '../../../../actors/leader/scheduler/profile.ts';
import { tally } from '../../../../actors/leader/scheduler/tally.ts';
import type { NodeView } from '../../../../actors/leader/scheduler/view.ts';
import { zoneLabel } from '../../../scenario/file/nodes.ts';
import { rackLabel } from '../../model/types.ts';
import type { Replica } from '../../model/types.ts';
import type { LabCluster } from '../cluster.ts';
import { kindOf } from './room.ts';

const isIdle = ({ ready, used, taints }: NodeView): boolean => ready && used.pods === 0 && taints.length === 0;

const domainOf = ({ labels }: NodeView): string => `${labels.get(zoneLabel)}/${labels.get(rackLabel)}`;

/** The positions of the nodes that could take a pod of some gang, or without gangs of some task, while empty. */
export function positionsForSpares(cluster: LabCluster, replicas: readonly Replica[]): number[] {
  const gangs = replicas.filter(({ work }) => work?.gang !== undefined);
  const tasks = gangs.length > 0 ? gangs : replicas.filter(({ work }) => work !== undefined);
  const unfit = new Set(cluster.view.ordered);
  for (const template of new Map(tasks.map((task) => [kindOf(task.template), task.template])).values()) {
    if (unfit.size === 0) break;
    const checks = cluster.checksFor(template).filter(({ filter }) => filter.name !== policyPlugin);
    for (const node of unfit) if (checks.every(({ check }) => check(node).length === 0)) unfit.delete(node);
  }
  return cluster.view.ordered.filter((node) => !unfit.has(node)).map(({ position }) => position);
}

/** Spreads the spares over racks and zones, because a gang that lies within one can't use those of another. */
export function refillSpares({ spares, view }: LabCluster, positions: readonly number[], wanted: number): void {
  const nodeAt = (position: number): NodeView => view.ordered[position] as NodeView;
  for (const position of spares) if (!isIdle(nodeAt(position))) spares.delete(position);
  if (spares.size >= wanted) return;
  const counts = new Map<string, number>();
  for (const position of spares) tally(counts, domainOf(nodeAt(position)), 1);
  const ranked = positions
    .filter((at) => view.podCounts[at] === 0 && isIdle(nodeAt(at)) && !spares.has(at))
    .map(nodeAt)
    .map((node) => {
      tally(counts, domainOf(node), 1);
      return { node, rank: counts.get(domainOf(node)) ?? 0 };
    })
    .sort((a, b) => a.rank - b.rank);
  for (const { node } of ranked.slice(0, wanted - spares.size)) spares.add(node.position);
}
