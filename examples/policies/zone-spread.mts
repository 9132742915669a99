// Puts each replica in the zone that has the fewest of its siblings, and there on the node with the most free CPU.
//
//   In a scenario or an experiment:  scheduler: {module: zone-spread.mts}
//   On a real peer:                  shoal start --scheduler-policy zone-spread.mts

import type { PolicyNode, SchedulingPolicy } from 'shoal';

const zoneOf = (node: PolicyNode): string => node.labels.get('topology.kubernetes.io/zone') ?? node.name;

export default {
  evaluate(pod, nodes, cluster) {
    const siblings = new Map<string, number>();
    for (const node of cluster.nodes) {
      const here = node.owners.get(pod.owner ?? '') ?? 0;
      siblings.set(zoneOf(node), (siblings.get(zoneOf(node)) ?? 0) + here);
    }
    return nodes.map((node) => {
      const free = 1 - node.used.cpuMilli / Math.max(1, node.allocatable.cpuMilli);
      return 10 * free - 20 * (siblings.get(zoneOf(node)) ?? 0);
    });
  },
} satisfies SchedulingPolicy;
