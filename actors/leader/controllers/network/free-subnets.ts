// Finds pod subnets that no node has, without going through the nodes.

import { podNetworkLimits } from '../../../../cluster/limits/pod-network.ts';
import { podSubnet } from '../../../../cluster/objects/network/node-network.ts';
import { resources } from '../../../../cluster/objects/objects.ts';
import type { Node } from '../../../../cluster/objects/types.ts';
import { overlaps, subnetAround } from '../../../../cluster/objects/values/ipv4.ts';
import type { Subnet } from '../../../../cluster/objects/values/ipv4.ts';
import { createGrouping } from '../../../../cluster/state/grouping.ts';
import type { State } from '../../../../cluster/state/state.ts';

const { prefix, size } = subnetAround(0, podNetworkLimits.nodeSubnetPrefix);

/** In each range, starts after the highest subnet in use and wraps around, so that gaps left by removed nodes are filled last. */
export function* freeSubnets(state: State, ranges: readonly Subnet[]): Generator<Subnet, undefined> {
  const wide = bySubnet(state, 'wide')
    .values()
    .flatMap((node) => podSubnet(node) ?? []);
  const isTaken = (candidate: Subnet): boolean =>
    bySubnet(state, blockOf(candidate)).size > 0 || wide.some((subnet) => overlaps(subnet, candidate));
  for (const range of ranges) {
    const start = highestOffset(state, range);
    for (let offset = 0; offset < range.size; offset += size) {
      const candidate = subnetAround(range.base + ((start + offset) % range.size), prefix);
      if (!isTaken(candidate)) yield candidate;
    }
  }
}

/** How far into the range its highest subnet begins. */
function highestOffset(state: State, range: Subnet): number {
  const [node] = bySubnet(state, 'all').around(downwards(range.base + range.size - 1));
  const subnet = node === undefined ? null : podSubnet(node);
  return subnet !== null && overlaps(subnet, range) ? Math.max(0, subnet.base - range.base) : 0;
}

const blockOf = ({ base }: Subnet): string => `block ${subnetAround(base, prefix).base}`;

/** Sorts higher addresses first. */
const downwards = (address: number): string => String(2 ** 32 - address).padStart(10, '0');

/** A subnet that was set by hand may be wider than those that the leader gives out. */
function groupsOf(node: Node): string[] {
  const subnet = podSubnet(node);
  if (subnet === null) return [];
  return ['all', subnet.size > size ? 'wide' : blockOf(subnet)];
}

const bySubnet = createGrouping<Node>(
  resources.nodes,
  groupsOf,
  (key, node) => downwards(podSubnet(node)?.base ?? 0) + key,
);
