// Decides which addresses have ceased to belong to a pod, so that connections to them must end.
//
// It isn't enough that no pod in the state has the address: a new pod uses its address before it reports it. An address
// counts as lost only if this node saw a pod release it, or knows the addresses of all pods on the address's node.

import { sameContent } from '../../../cluster/canonical.ts';
import { memoize } from '../../../cluster/memoize.ts';
import { probeAddress } from '../../../cluster/objects/network/node-network.ts';
import { resources } from '../../../cluster/objects/objects.ts';
import type { Node } from '../../../cluster/objects/types.ts';
import {
  mergeRanges,
  rangeOfSubnet,
  rangesContain,
  rangesOfAddresses,
  rangeWithout,
} from '../../../cluster/objects/values/address-ranges.ts';
import type { AddressRange } from '../../../cluster/objects/values/address-ranges.ts';
import { parseSubnet } from '../../../cluster/objects/values/ipv4.ts';
import type { Subnet } from '../../../cluster/objects/values/ipv4.ts';
import type { AddressAudit } from '../../../cluster/protocol/workers.ts';
import { addressBookOf, addressesOf } from '../../../cluster/state/network/pod-addresses.ts';
import type { Holder, KnownAddresses, NodeAddresses } from '../../../cluster/state/network/pod-addresses.ts';
import { list } from '../../../cluster/state/query.ts';
import type { State } from '../../../cluster/state/state.ts';

export interface NodeChange {
  /**
   * The node's pod addresses before the change. `unknown` if this peer has no record of them, as when it has just
   * started.
   */
  readonly before: KnownAddresses;
  readonly after: KnownAddresses;
  /** The changed node is the local one. It can reach its own pods even if the cluster considers it unreachable. */
  readonly isOwn: boolean;
  /** The previous check of this node was incomplete, and must be repeated (see `Loss.awaitsAudit`). */
  readonly awaitsAudit: boolean;
}

export interface Loss {
  /** The addresses whose connections must be closed now. */
  readonly ranges: readonly AddressRange[];
  /** The addresses in `ranges` that a pod has just released. */
  readonly released: readonly string[];
  /** The node must be checked again: pods may have been deleted unnoticed, and its free addresses aren't known yet. */
  readonly awaitsAudit: boolean;
}

export function lossOf({ before, after, isOwn, awaitsAudit }: NodeChange): Loss {
  if (after === 'unknown') return { ranges: [], released: [], awaitsAudit: false };
  const earlier = before === 'unknown' ? null : before;
  const released = earlier === null ? [] : releasedAddresses(earlier, after, isOwn);
  const needsAudit = after !== null && (awaitsAudit || !sameContent(earlier?.subnet, after.subnet));
  const audited = needsAudit ? auditedRanges(after, isOwn) : [];
  return {
    ranges: [...rangesOfAddresses(released), ...audited],
    released,
    awaitsAudit: needsAudit && !after.isComplete,
  };
}

/**
 * The addresses that pods released between `before` and `after`. An address that a new pod has already reused counts
 * too, because its existing connections were made to the pod that released it.
 */
function releasedAddresses(before: NodeAddresses, after: NodeAddresses | null, isOwn: boolean): readonly string[] {
  const later = after === null ? [] : presentHolders(after, isOwn);
  const earlier = presentHolders(before, isOwn);
  const remains = (holder: (typeof later)[number]): boolean =>
    later.some((other) => other[1] === holder[1] && other[0] === holder[0]);
  if (earlier.every(remains)) return [];
  const usable = [podRangeOf(before.subnet)];
  return [...Map.groupBy(earlier, ([ip]) => ip)]
    .filter(([ip, holders]) => !holders.some(remains) && rangesContain(usable, ip))
    .map(([ip]) => ip);
}

/** On a member: audits these nodes for a worker, or all if there are none. */
export function auditAddresses(state: State, worker: string, nodes: readonly string[]): AddressAudit {
  const book = addressBookOf(state);
  const names = nodes.length > 0 ? new Set(nodes) : list(state, resources.nodes).map(({ metadata }) => metadata.name);
  const losses = [...names].map((name) => ({
    name,
    ...lossOf({ before: 'unknown', after: addressesOf(book, name), isOwn: name === worker, awaitsAudit: true }),
  }));
  return {
    free: losses.flatMap(({ ranges }) => ranges),
    unfinished: losses.filter(({ awaitsAudit }) => awaitsAudit).map(({ name }) => name),
  };
}

/** The lost addresses of a node whose earlier changes this peer has missed. */
function auditedRanges(addresses: NodeAddresses, isOwn: boolean): readonly AddressRange[] {
  if (!addresses.isSilent) return addresses.isComplete ? freeRanges(addresses) : [];
  const present = presentHolders(addresses, isOwn).map(([ip]) => ip);
  const usable = podRangeOf(addresses.subnet);
  if (addresses.isComplete) return rangeWithout(usable, rangesOfAddresses(present));
  const abandoned = addresses.abandoned.map(([ip]) => ip);
  return rangesOfAddresses(abandoned.filter((ip) => rangesContain([usable], ip) && !present.includes(ip)));
}

/** A node's unused pod addresses. Memoized, because every starting peer needs them and simulated peers can share them. */
const freeRanges = memoize(({ subnet, holders }: NodeAddresses): readonly AddressRange[] =>
  rangeWithout(podRangeOf(subnet), rangesOfAddresses(holders.map(([ip]) => ip))),
);

/**
 * The pods that still hold an address. A terminating pod on an unreachable node is excluded, since nobody will report
 * its exit.
 */
export function presentHolders({ holders, abandoned }: NodeAddresses, isOwn: boolean): readonly Holder[] {
  if (isOwn || abandoned.length === 0) return holders;
  const gone = new Set(abandoned.map(String));
  return holders.filter((holder) => !gone.has(String(holder)));
}

/**
 * The part of a node's subnet that pods can use. It excludes the first two addresses and the path probes' address,
 * which the node reserves, and the broadcast address.
 */
export function podRangeOf(subnet: Subnet): AddressRange {
  const { first, last } = rangeOfSubnet(subnet);
  return { first: first + 2, last: probeAddress(subnet) === null ? last - 1 : last - 2 };
}

/**
 * The parts of the cluster's pod address ranges that are assigned to no node, such as the subnet of a node that was
 * deleted while this peer was down.
 */
export function unassignedRanges(podRanges: readonly Subnet[], nodes: readonly Node[]): readonly AddressRange[] {
  return podRanges.flatMap((range) => rangeWithout(rangeOfSubnet(range), assignedRanges(nodes)));
}

const assignedRanges = memoize((nodes: readonly Node[]): readonly AddressRange[] =>
  mergeRanges(nodes.flatMap((node) => parseSubnet(node.spec?.podCIDR ?? '') ?? []).map(rangeOfSubnet)),
);
