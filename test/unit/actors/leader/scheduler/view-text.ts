// Lets tests compare two views of the scheduler.

import type { ClusterView } from '../../../../../actors/leader/scheduler/view.ts';
import { canonicalText } from '../../../../../cluster/canonical.ts';

/** Everything that the view counts, as one text, for comparing views. */
export function viewText(view: ClusterView): string {
  const maps = <K extends string | number>(map: ReadonlyMap<K, unknown>): unknown =>
    [...map].sort(([a], [b]) => (a < b ? -1 : 1));
  const nodes = view.ordered.map((one) => ({
    name: one.name,
    ready: one.ready,
    taints: one.taints,
    soft: one.softTaints,
    allocatable: { ...one.allocatable, others: maps(one.allocatable.others) },
    used: { ...one.used, others: maps(one.used.others) },
    owners: maps(one.owners),
    priorities: maps(one.priorities),
    hostPorts: [...one.hostPorts].map(([port, ips]) => [port, maps(ips)]).sort(),
  }));
  return canonicalText({ nodes, nominated: maps(view.nominated) });
}
