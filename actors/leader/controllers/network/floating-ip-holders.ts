// Orders the nodes that may answer for a floating address.

import { sameContent } from '../../../../cluster/canonical.ts';
import { objectKey } from '../../../../cluster/ids.ts';
import { floatingIpLimits } from '../../../../cluster/limits/floating-ip.ts';
import { isReadyNode } from '../../../../cluster/objects/conditions.ts';
import { owningPeer } from '../../../../cluster/objects/network/node-network.ts';
import { resources } from '../../../../cluster/objects/objects.ts';
import { isRestarting } from '../../../../cluster/objects/records/applications/outages.ts';
import type { Node, Service } from '../../../../cluster/objects/types.ts';
import { hashText } from '../../../../cluster/random.ts';
import {
  fitnessOf,
  holdingObstacle,
  holdingTraits,
  possibleHolders,
} from '../../../../cluster/state/network/floating-ips.ts';
import { slicesOfService } from '../../../../cluster/state/network/service-slices.ts';
import { get } from '../../../../cluster/state/query.ts';
import type { State } from '../../../../cluster/state/state.ts';
import type { Change } from '../../../../cluster/state/types.ts';
import { apiPortOf } from '../../../../cluster/objects/network/node-ports.ts';

export interface HolderRequest {
  readonly ip: string;
  /** Null for the virtual IP. */
  readonly service: Service | null;
  /** Any node on the LAN can check an address, even one without an endpoint. */
  readonly isActive: boolean;
  readonly previous: readonly string[];
}

/**
 * A move breaks open connections, so nodes that are equally fit keep their order, and one that recovers stays behind.
 * `load` counts the addresses that each node comes first for.
 */
export function orderHolders(
  state: State,
  request: HolderRequest,
  load: ReadonlyMap<string, number>,
): readonly string[] {
  const { ip, service, isActive, previous } = request;
  const endpoints = service?.spec.externalTrafficPolicy === 'Local' ? endpointNodes(state, service) : null;
  const candidates =
    service === null
      ? withCommonApiPort([...possibleHolders(state, ip, 'api')])
      : candidatesFor(state, request, isActive ? endpoints : null);
  const ranked = candidates.map((node) => {
    const { name } = node.metadata,
      at = previous.indexOf(name);
    const rank = [
      Number(!isReadyNode(node) || isRestarting(node)),
      Number(endpoints !== null && endpoints.get(name) !== 'ready'),
      Number(node.spec?.unschedulable === true),
      at < 0 ? previous.length : at,
      load.get(name) ?? 0,
      hashText(`${ip} ${name}`),
    ];
    return { name, rank };
  });
  ranked.sort(
    (a, b) => a.rank.map((value, at) => value - (b.rank[at] ?? 0)).find((difference) => difference !== 0) ?? 0,
  );
  return ranked.slice(0, floatingIpLimits.holdersMax).map(({ name }) => name);
}

/** Whether this change of a Node may change who holds an address. */
export const changesHolding = ({ type, object, previous }: Change): boolean =>
  type !== 'MODIFIED' || !sameContent(holdingTraits(object as Node), holdingTraits(previous as Node));

/** The nodes with the `endpoints`, if those are given. Otherwise the address's holders, and a few others. */
function candidatesFor(
  state: State,
  { ip, previous }: HolderRequest,
  endpoints: ReadonlyMap<string, string> | null,
): Node[] {
  const able = (names: Iterable<string>): Node[] =>
    [...names]
      .flatMap((name) => get<Node>(state, objectKey(resources.nodes, '', name)) ?? [])
      .filter((node) => owningPeer(node) !== null && holdingObstacle(node, ip, 'service') === null);
  const { comparedNodesMax, holdersMax } = floatingIpLimits;
  const serves = ({ metadata }: Node): boolean => endpoints === null || endpoints.get(metadata.name) === 'ready';
  const holders = able(previous);
  // No other node could come before any of these.
  if (holders.filter((node) => serves(node) && fitnessOf(node) === 'fit').length === holdersMax) return holders;
  if (endpoints !== null) return able(endpoints.keys());
  return [...new Set([...holders, ...possibleHolders(state, ip, 'service').take(comparedNodesMax)])];
}

function endpointNodes(state: State, service: Service): ReadonlyMap<string, 'ready' | 'terminating'> {
  const nodes = new Map<string, 'ready' | 'terminating'>();
  for (const { nodeName = '', conditions } of slicesOfService(state, service).flatMap(
    ({ endpoints = [] }) => endpoints,
  )) {
    if (conditions?.ready !== false) nodes.set(nodeName, 'ready');
    else if (conditions.terminating === true && conditions.serving !== false && !nodes.has(nodeName))
      nodes.set(nodeName, 'terminating');
  }
  return nodes;
}

/** Clients know only one port, so the virtual IP stays among the nodes that use the most common one. */
function withCommonApiPort(nodes: readonly Node[]): readonly Node[] {
  const groups = [...Map.groupBy(nodes, (node) => apiPortOf(node) ?? 0)];
  return groups.sort(([portA, a], [portB, b]) => b.length - a.length || portA - portB)[0]?.[1] ?? [];
}
