// A node stops sending requests over a broken path, as long as it has an endpoint of its own (docs/guides/networking.md).

import { isReady } from '../facts/phases.ts';
import { resources } from '../../../../cluster/objects/objects.ts';
import type { Node } from '../../../../cluster/objects/types.ts';
import { firstFinding, lasting } from './audit.ts';
import type { Audit, AuditContext } from './audit.ts';

/** These can make peers take each other for dead, and then they don't probe the path. */
const gossipFaults = ['flap', 'links', 'clog', 'swizzle', 'cut-leader', 'cut-elected', 'ring', 'partition'];

export function auditPaths({ nodes, plan, drift, nowMs }: AuditContext): Audit {
  return {
    unsettled() {
      const live = nodes().filter(({ lost }) => !lost);
      return firstFinding('avoids-broken-paths', live, (node) => {
        const other = live.find((each) => each !== node && !node.reaches(each.name));
        return other === undefined ? null : `the pods of ${node.name} still can't reach those of ${other.name}`;
      });
    },
    agents: ['paths', 'services'],
    drift(node, view) {
      const isGossipHit = plan.faults.some(
        ({ kind, atMs, forMs }) => gossipFaults.includes(kind) && atMs <= nowMs() && nowMs() < atMs + forMs + 30_000,
      );
      const servers = nodes().filter(({ isWitness }) => !isWitness);
      const broken = servers.filter((other) => other !== node && other.isRunning() && !node.reaches(other.name));
      const silent = servers.filter((other) => broken.includes(other) || !other.isRunning());
      return lasting(
        20_000 / (1 - drift),
        firstFinding('avoids-broken-paths', broken, ({ name, run }) => {
          const known = view.get<Node>(resources.nodes, '', name);
          const route = node
            .routes()
            .find(({ backends }) => [name, node.name].every((home) => backends.some((each) => each.node === home)));
          return route === undefined || known === null || !isReady(known)
            ? null
            : `the node still routes ${route.name} to ${name} (run ${run}), although its pods can't reach that node`;
        }),
        (isGossipHit && 'peer-seems-dead') || (2 * silent.length >= servers.length - 1 && 'most-paths-broken'),
      );
    },
  };
}
