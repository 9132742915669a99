// Keeps a client outside the cluster from passing for one inside, and has it pass the owner's rules for Docker's ports.
//
// A node that sends a connection on to another node must rewrite its source, so that the replies come back. For an
// outsider it uses its probe address, which every node routes whatever the path. The pod's node then rewrites that to
// `outsiderAddress`.

import { probeAddress } from '../../../cluster/objects/network/node-network.ts';
import { privateRanges } from '../../../cluster/objects/values/ipv4.ts';
import type { Subnet } from '../../../cluster/objects/values/ipv4.ts';
import type { Route } from '../../../cluster/ports/traffic.ts';
import { masqueradeMark, outsideMark, outsiderAddress } from '../podnetwork/names.ts';
import { isPort, rangeElements, rangeSet } from './literals.ts';
import { chain, set } from './table.ts';
import type { TableObject } from './table.ts';

const notFromCluster = 'ip saddr != @all-pods ip saddr != @nodes fib saddr type != local';

/** `own` is this node's subnet, even if it has no bridge. */
export function outsiderObjects(routes: readonly Route[], own: Subnet | null): readonly TableObject[] {
  const probe = probeAddress(own);
  const checking = routes.filter(({ checksClients }) => checksClients).flatMap(({ backends }) => backends);
  const unfiltered = routes
    .filter(({ skipsDockerRules }) => skipsDockerRules)
    .flatMap(({ protocol, port, nodePort }) =>
      [port, nodePort].filter((each) => each > 0).map((each) => `${protocol.toLowerCase()} . ${each}`),
    );
  const sendOn = `ip daddr @all-pods snat to ${probe} fully-random`;
  return [
    set('private-ranges', 'ipv4_addr; flags interval', rangeElements(privateRanges)),
    set('unfiltered-ports', 'inet_proto . inet_service', unfiltered),
    set(
      'checking-pods',
      'ipv4_addr',
      checking.map(({ ip }) => ip),
    ),
    chain('guard-health-checks', healthCheckRules(routes), 'nat hook input priority 80'),
    // A local pod's replies pass through this node anyway, so it sees the client's own address.
    chain('from-outsider', ['ip daddr @local-pods accept', ...(probe === null ? [] : [sendOn])]),
    chain('from-outside', [
      'ip saddr != @private-ranges goto from-outsider',
      'ip daddr @checking-pods goto from-outsider',
    ]),
  ];
}

/** For a NAT chain, which sees only the first packet of a connection. */
function healthCheckRules(routes: readonly Route[]): readonly string[] {
  const rules = routes.flatMap(({ healthCheck, healthCheckClients }) =>
    healthCheck === undefined || healthCheckClients === undefined || !isPort(healthCheck.port)
      ? []
      : `tcp dport ${healthCheck.port} ip saddr != ${rangeSet(healthCheckClients)} ${notFromCluster} drop`,
  );
  return [...new Set(rules)];
}

/** They go before the rule that masquerades connections to Services. Probes themselves keep their source. */
export const outsiderSourceRules: readonly string[] = [
  `ct mark and ${masqueradeMark} != 0 ${notFromCluster} jump from-outside`,
  `ip saddr @probe-addresses ip daddr @local-pods ip daddr != @probe-addresses snat to ${outsiderAddress} fully-random`,
];

/** Surrounds the jump to the redirects. A redirect ends the chain, so only redirected connections keep the mark. */
export function markingOutside(jump: string): readonly string[] {
  const isFiltered = `${notFromCluster} ip daddr != @cluster-ips meta l4proto . th dport != @unfiltered-ports`;
  return [
    `${isFiltered} ct mark set ct mark or ${outsideMark}`,
    jump,
    `ct mark and ${outsideMark} != 0 ct mark set ct mark xor ${outsideMark}`,
  ];
}
