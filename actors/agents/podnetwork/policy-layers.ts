// Boundaries: NetworkPolicies that only narrow. Policies add up within a layer, as in Kubernetes, and a connection must
// be allowed by every layer that selects the pod.

import { boundaryOf } from '../../../cluster/objects/kinds/network-policy.ts';
import type { NetworkPolicy } from '../../../cluster/objects/kinds/network-policy.ts';
import type { Subnet } from '../../../cluster/objects/values/ipv4.ts';
import { intersection } from '../../../cluster/objects/values/subnet-sets.ts';
import type { AllowRule, PortRange } from '../../../cluster/ports/pod-network.ts';
import { commonIpv6Blocks } from '../../../cluster/objects/values/ipv6.ts';
import type { IpBlock } from '../../../cluster/objects/values/ipv6.ts';

/** Two layers multiply their rules. Beyond this many pairs they allow nothing, like a policy that a node has no room for. */
const rulePairsMax = 4_096;

/** The layers that have policies. The ordinary policies come first. */
export const layersOf = (policies: readonly NetworkPolicy[]): NetworkPolicy[][] =>
  [null, 'project', 'preview', 'namespace']
    .map((layer) => policies.filter((policy) => boundaryOf(policy) === layer))
    .filter((layer) => layer.length > 0);

type Rules<Peer> = readonly AllowRule<Peer>[];

export const allowedByBoth = (first: Rules<Subnet>, second: Rules<Subnet>): Rules<Subnet> =>
  first.length * second.length > rulePairsMax ? [] : commonRules(first, second, intersection);

/** Blocks multiply too, so each of their ranges counts as a rule. */
export function allowedByBothOverIpv6(first: Rules<IpBlock>, second: Rules<IpBlock>): Rules<IpBlock> {
  const sizeOf = (rules: Rules<IpBlock>): number =>
    rules.flatMap(({ peers }) => peers).reduce((sum, { except = [] }) => sum + 1 + except.length, 0);
  return sizeOf(first) * sizeOf(second) > rulePairsMax ? [] : commonRules(first, second, commonIpv6Blocks);
}

/** Rules that shared their peers still do, so that they become one set in the kernel. */
function commonRules<Peer>(
  first: Rules<Peer>,
  second: Rules<Peer>,
  commonPeers: (a: readonly Peer[], b: readonly Peer[]) => readonly Peer[],
): Rules<Peer> {
  const others = [...Map.groupBy(second, ({ peers }) => peers)];
  return [...Map.groupBy(first, ({ peers }) => peers)].flatMap(([ownPeers, own]) =>
    others.flatMap(([otherPeers, other]) => rulesFor(commonPeers(ownPeers, otherPeers), own, other)),
  );
}

function rulesFor<Peer>(peers: readonly Peer[], first: Rules<Peer>, second: Rules<Peer>): Rules<Peer> {
  if (peers.length === 0) return [];
  return first
    .flatMap((a) => second.flatMap((b) => commonPorts(a.ports, b.ports)))
    .map((ports) => ({ peers, except: [], ports }));
}

/** Null stands for all ports. Empty if they have none in common. */
function commonPorts(a: PortRange | null, b: PortRange | null): (PortRange | null)[] {
  if (a === null || b === null) return [a ?? b];
  const first = Math.max(a.first, b.first);
  const last = Math.min(a.last, b.last);
  return a.protocol === b.protocol && first <= last ? [{ protocol: a.protocol, first, last }] : [];
}
