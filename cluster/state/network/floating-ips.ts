// Reads floating addresses from the state, and says which nodes can hold one.

import { objectKey } from '../../ids.ts';
import { floatingIpLimits } from '../../limits/floating-ip.ts';
import { memoize } from '../../memoize.ts';
import { isReadyNode } from '../../objects/conditions.ts';
import { floatingIps, isHostAddress, supportOf } from '../../objects/network/floating-ip.ts';
import type { FloatingIp } from '../../objects/network/floating-ip.ts';
import { parseFloatingIpSettings } from '../../objects/network/floating-ip-settings.ts';
import type { FloatingIpSettings } from '../../objects/network/floating-ip-settings.ts';
import { contains, formatSubnet, parseAddress, subnetAround } from '../../objects/values/ipv4.ts';
import { networkConfigKey, parseNetworkConfig } from '../../objects/network/network-config.ts';
import { lansOf } from '../../objects/network/node-lans.ts';
import { internalAddress, owningPeer } from '../../objects/network/node-network.ts';
import { apiPortOf } from '../../objects/network/node-ports.ts';
import { resources } from '../../objects/objects.ts';
import { excludeFromBalancersLabel } from '../../objects/network/service-claims.ts';
import type { ConfigMap, Node } from '../../objects/types.ts';
import { hash32, hashText } from '../../random.ts';
import { createGrouping, ringOrder, ringPosition } from '../grouping.ts';
import { get, list } from '../query.ts';
import type { State } from '../state.ts';
import { isRestarting } from '../../objects/records/applications/outages.ts';
import { isWorkerNode } from '../../objects/records/nodes/workers.ts';
import { isWitnessNode } from '../../objects/records/nodes/witness.ts';

const unset: FloatingIpSettings = { virtualIP: null, ranges: [] };
const parsed = memoize((stored: ConfigMap): FloatingIpSettings =>
  parseFloatingIpSettings(parseNetworkConfig(stored) ?? {}),
);

export function floatingIpSettingsOf(state: State): FloatingIpSettings {
  const stored = get<ConfigMap>(state, networkConfigKey);
  return stored === null ? unset : parsed(stored);
}

export function usesFloatingIps(state: State): boolean {
  const { virtualIP, ranges } = floatingIpSettingsOf(state);
  return virtualIP !== null || ranges.length > 0;
}

export const floatingIpsOf = (state: State): readonly FloatingIp[] => list<FloatingIp>(state, floatingIps);

export const floatingIpAt = (state: State, ip: string): FloatingIp | null =>
  get<FloatingIp>(state, objectKey(floatingIps, '', ip));

export type AddressUse = 'api' | 'service';

const factsOf = memoize((node: Node) => ({ support: supportOf(node), lans: lansOf(node) }));

/** Whether the node has yet to say what it can hold, as in the first seconds after the settings were made. */
export function isUnreported(node: Node): boolean {
  const { support, lans } = factsOf(node);
  return support === null || (support.problem === undefined && lans === null);
}

/** Why the node can't hold the address, whatever its health. Null if it can. */
export function holdingObstacle(node: Node, ip: string, use: AddressUse): string | null {
  if (isWitnessNode(node)) return 'it is a witness';
  if (use === 'api' && isWorkerNode(node)) return 'it is a worker';
  if (isUnreported(node)) return 'it has not reported its networks yet';
  const { support, lans } = factsOf(node),
    lan = lans?.find(({ range }) => contains(range, ip));
  if (support?.problem !== undefined) return support.problem;
  if (support?.failing?.includes(ip)) return "holding it keeps failing there; see that peer's log";
  if (!lan?.address || !contains(lan.range, lan.address)) return 'it is not on that LAN';
  if (!isHostAddress(lan.range, ip)) return 'that is the network or broadcast address of its LAN';
  if (use === 'api') return support?.apiProblem ?? null;
  return node.metadata.labels?.[excludeFromBalancersLabel] === undefined
    ? null
    : `it has the label ${excludeFromBalancersLabel}`;
}

export const peerNodes = (state: State): readonly Node[] =>
  list<Node>(state, resources.nodes).filter((node) => owningPeer(node) !== null);

/**
 * The nodes that can hold the address. Those that are ready and not cordoned come first, in an order that differs from
 * address to address. It reads only as many nodes as are taken.
 */
export function* possibleHolders(state: State, ip: string, use: AddressUse): Generator<Node, void, void> {
  const address = parseAddress(ip) ?? 0;
  const seen = new Set<Node>();
  for (const fitness of ['fit', 'cordoned', 'down']) {
    for (let prefix = 32; prefix >= 0; prefix--) {
      const group = `${use} ${fitness} ${formatSubnet(subnetAround(address, prefix))}`;
      for (const node of index(state, group).around(ringPosition(hash32(hashText(ip))))) {
        if (!seen.has(node) && holdingObstacle(node, ip, use) === null) yield node;
        seen.add(node);
      }
    }
  }
}

/** The name of a peer's node that has this address itself. */
export const nodeWithAddress = (state: State, ip: string): string | undefined =>
  index(state, `address ${ip}`).values()[0]?.metadata.name;

export function fitnessOf(node: Node): 'fit' | 'cordoned' | 'down' {
  if (!isReadyNode(node) || isRestarting(node)) return 'down';
  return node.spec?.unschedulable === true ? 'cordoned' : 'fit';
}

function groupsOf(node: Node): string[] {
  if (owningPeer(node) === null) return [];
  const addresses = [...nodeAddresses([node]).keys()].map((ip) => `address ${ip}`);
  const { support, lans } = factsOf(node);
  if (isUnreported(node) || support?.problem !== undefined) return addresses;
  const uses = isWorkerNode(node) ? ['service'] : ['service', 'api'];
  const ranges = (lans ?? []).map(({ range }) => formatSubnet(range));
  return [...addresses, ...uses.flatMap((use) => ranges.map((range) => `${use} ${fitnessOf(node)} ${range}`))];
}

const index = createGrouping<Node>(resources.nodes, groupsOf, ringOrder);

/** All that decides whether and how well the node can hold an address. */
export const holdingTraits = (node: Node): unknown => [
  groupsOf(node),
  JSON.stringify(factsOf(node)),
  isWitnessNode(node),
  apiPortOf(node),
  node.metadata.labels?.[excludeFromBalancersLabel] !== undefined,
];

/** Says why nodes can't hold an address, such as `a, b: it is not on that LAN; c: arping is missing`. */
export function describeObstacles(nodes: readonly Node[], ip: string, use: AddressUse): string {
  const { namedNodesMax } = floatingIpLimits;
  const groups = [...Map.groupBy(nodes, (node) => holdingObstacle(node, ip, use))].filter(
    ([obstacle]) => obstacle !== null,
  );
  return groups
    .slice(0, namedNodesMax)
    .map(([obstacle, group]) => {
      const names = group
        .slice(0, namedNodesMax)
        .map(({ metadata }) => metadata.name)
        .join(', ');
      return `${names}${group.length > namedNodesMax ? ` and ${group.length - namedNodesMax} more` : ''}: ${obstacle}`;
    })
    .join('; ');
}

/** From each address that a node has to its name. A node that is down wouldn't answer a check for duplicates. */
export function nodeAddresses(nodes: readonly Node[]): ReadonlyMap<string, string> {
  return new Map(
    nodes.flatMap((node) =>
      [internalAddress(node), ...(factsOf(node).lans?.map(({ address }) => address) ?? [])].flatMap((address) =>
        address === null ? [] : [[address, node.metadata.name] as const],
      ),
    ),
  );
}
