// Decides which addresses have ceased to belong to a pod, so that connections to them must end.
//
// An address that no pod in the state has is not enough: a new pod uses its address before it reports it. So either this
// node has seen a pod give the address up, or it knows the addresses of all pods on that node.

import { sameContent } from '../../../cluster/canonical.ts';
import { memoize } from '../../../cluster/memoize.ts';
import { probeAddress } from '../../../cluster/objects/network/node-network.ts';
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
import type { Holder, KnownAddresses, NodeAddresses } from '../../../cluster/state/pod-addresses.ts';

export interface NodeChange {
  /** `unknown` also stands for the time before this peer started. */
  readonly before: KnownAddresses;
  readonly after: KnownAddresses;
  /** This is the node that decides. Whatever the log says, it is not silent to its own pods. */
  readonly isOwn: boolean;
  /** The last decision about this node returned `awaitsAudit`. */
  readonly awaitsAudit: boolean;
}

export interface Loss {
  /** Connections to these end now. */
  readonly ranges: readonly AddressRange[];
  /** The addresses among them that a pod has just given up. */
  readonly released: readonly string[];
  /** Pods may have left unseen, and the node's free addresses are not known yet. */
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

/** An address that went straight to another pod counts too, because the connections to it were made to the first. */
function releasedAddresses(before: NodeAddresses, after: NodeAddresses | null, isOwn: boolean): readonly string[] {
  const remaining = new Set(after === null ? [] : presentHolders(after, isOwn).map(String));
  const usable = [podRangeOf(before.subnet)];
  return [...Map.groupBy(presentHolders(before, isOwn), ([ip]) => ip)]
    .filter(([ip, holders]) => rangesContain(usable, ip) && !holders.some((holder) => remaining.has(String(holder))))
    .map(([ip]) => ip);
}

/** What is lost on a node that this peer has not been watching. */
function auditedRanges(addresses: NodeAddresses, isOwn: boolean): readonly AddressRange[] {
  if (!addresses.isSilent) return addresses.isComplete ? freeRanges(addresses) : [];
  const present = presentHolders(addresses, isOwn).map(([ip]) => ip);
  const usable = podRangeOf(addresses.subnet);
  if (addresses.isComplete) return rangeWithout(usable, rangesOfAddresses(present));
  const abandoned = addresses.abandoned.map(([ip]) => ip);
  return rangesOfAddresses(abandoned.filter((ip) => rangesContain([usable], ip) && !present.includes(ip)));
}

/** Every peer that starts asks this of every node, and simulated peers share the answer. */
const freeRanges = memoize(({ subnet, holders }: NodeAddresses): readonly AddressRange[] =>
  rangeWithout(podRangeOf(subnet), rangesOfAddresses(holders.map(([ip]) => ip))),
);

/** A pod that is being deleted on a silent node counts as gone, since nobody will report its end. */
export function presentHolders({ holders, abandoned }: NodeAddresses, isOwn: boolean): readonly Holder[] {
  if (isOwn || abandoned.length === 0) return holders;
  const gone = new Set(abandoned.map(String));
  return holders.filter((holder) => !gone.has(String(holder)));
}

/** The first two addresses and the one for path probes are the node's own, and the last is for broadcasts. */
function podRangeOf(subnet: Subnet): AddressRange {
  const { first, last } = rangeOfSubnet(subnet);
  return { first: first + 2, last: probeAddress(subnet) === null ? last - 1 : last - 2 };
}

/** The parts of the pod ranges that no node has, such as the subnet of a node that was deleted while this peer was down. */
export function unassignedRanges(podRanges: readonly Subnet[], nodes: readonly Node[]): readonly AddressRange[] {
  return podRanges.flatMap((range) => rangeWithout(rangeOfSubnet(range), assignedRanges(nodes)));
}

const assignedRanges = memoize((nodes: readonly Node[]): readonly AddressRange[] =>
  mergeRanges(nodes.flatMap((node) => parseSubnet(node.spec?.podCIDR ?? '') ?? []).map(rangeOfSubnet)),
);
