// Resolves NetworkPolicies for IPv6. Pods talk to each other over IPv4, so only `ipBlock`s and rules without peers count.

import type { NetworkPolicy, PolicyRule, PolicyType } from '../../../cluster/objects/kinds/network-policy.ts';
import { networkPolicies } from '../../../cluster/objects/kinds/network-policy.ts';
import { ingressNames } from '../../../cluster/objects/network/ingress.ts';
import { keyOf } from '../../../cluster/objects/objects.ts';
import type { Pod } from '../../../cluster/objects/types.ts';
import { isIpv6 } from '../../../cluster/objects/values/ipv6.ts';
import type { IpBlock } from '../../../cluster/objects/values/ipv6.ts';
import type { AllowRule, NetworkPod, PortRange } from '../../../cluster/ports/pod-network.ts';
import type { State } from '../../../cluster/state/state.ts';
import { namedPorts, policiesFor } from './policy.ts';
import { allowedByBothOverIpv6, layersOf } from './policy-layers.ts';

type Rules = readonly AllowRule<IpBlock>[];

/** Like `createPolicyCompiler`, it is valid until the state changes, and pods with the same policies share a result. */
export function createIpv6PolicyCompiler(
  state: State,
  leftOut: ReadonlySet<string>,
): (pod: Pod) => NonNullable<NetworkPod['ipv6']> {
  const results = new Map<string, Rules>();

  function allowed(pod: Pod, type: PolicyType, named: ReadonlyMap<string, PortRange>): Rules {
    const policies = policiesFor(state, pod, type);
    if (policies.length === 0) return [];
    const key = JSON.stringify([type, policies.map(({ metadata }) => metadata.uid), [...named]]);
    const allowedBy = (layer: readonly NetworkPolicy[]): Rules =>
      layer
        .filter((policy) => !leftOut.has(keyOf(networkPolicies, policy)))
        .flatMap(({ spec }) => (type === 'Ingress' ? spec?.ingress : spec?.egress) ?? [])
        .flatMap((rule) => compileRule(rule, named));
    const result = results.get(key) ?? layersOf(policies).map(allowedBy).reduce(allowedByBothOverIpv6);
    results.set(key, result);
    return result;
  }

  return (pod) => ({
    // Only Traefik gets connections over IPv6.
    ingress: pod.metadata.namespace === ingressNames.namespace ? allowed(pod, 'Ingress', namedPorts(pod)) : [],
    egress: allowed(pod, 'Egress', new Map()),
  });
}

function compileRule({ from, to, ports = [] }: PolicyRule, named: ReadonlyMap<string, PortRange>): Rules {
  const given = from ?? to ?? [];
  const peers =
    given.length === 0
      ? [{ cidr: '::/0' }]
      : given.flatMap(({ ipBlock }) => (ipBlock && isIpv6(ipBlock.cidr) ? ipBlock : []));
  if (peers.length === 0) return [];
  const ranges = ports.flatMap(({ protocol = 'TCP', port, endPort }) =>
    typeof port === 'string'
      ? (named.get(`${port}/${protocol}`) ?? [])
      : { protocol, first: port ?? 1, last: endPort ?? port ?? 65_535 },
  );
  return (ports.length === 0 ? [null] : ranges).map((range) => ({ peers, except: [], ports: range }));
}
