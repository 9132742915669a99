// Boundaries: NetworkPolicies that only narrow. Policies add up within a layer, as in Kubernetes, and a connection must
// be allowed by every layer that selects the pod.

import { boundaryOf } from '../../../cluster/objects/kinds/network-policy.ts';
import type { NetworkPolicy } from '../../../cluster/objects/kinds/network-policy.ts';
import type { Subnet } from '../../../cluster/objects/values/ipv4.ts';
import { intersection } from '../../../cluster/objects/values/subnet-sets.ts';
import type { AllowRule, PortRange } from '../../../cluster/ports/pod-network.ts';

/** Two layers multiply their rules. Beyond this many pairs they allow nothing, like a policy that a node has no room for. */
const rulePairsMax = 4_096;

/** The layers that have policies. The ordinary policies come first. */
export const layersOf = (policies: readonly NetworkPolicy[]): NetworkPolicy[][] =>
  [null, 'project', 'preview']
    .map((layer) => policies.filter((policy) => boundaryOf(policy) === layer))
    .filter((layer) => layer.length > 0);

/** What both layers allow. Rules that shared their peers still do, so that they become one set in the kernel. */
export function allowedByBoth(first: readonly AllowRule[], second: readonly AllowRule[]): readonly AllowRule[] {
  if (first.length * second.length > rulePairsMax) return [];
  const others = [...Map.groupBy(second, ({ peers }) => peers)];
  return [...Map.groupBy(first, ({ peers }) => peers)].flatMap(([ownPeers, own]) =>
    others.flatMap(([otherPeers, other]) => rulesFor(intersection(ownPeers, otherPeers), own, other)),
  );
}

function rulesFor(peers: readonly Subnet[], first: readonly AllowRule[], second: readonly AllowRule[]): AllowRule[] {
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
