// What `shoal deploy` must know of the cluster, and a user whose rights end at one namespace can't read from its objects.

import { networkConfigKey, parseNetworkConfig } from '../../objects/network/network-config.ts';
import { internalAddress } from '../../objects/network/node-network.ts';
import { portsOfNode, reservedPorts } from '../../objects/network/node-ports.ts';
import { grantedClaims, nodePortClaims } from '../../objects/network/service-claims.ts';
import { resources } from '../../objects/objects.ts';
import type { ConfigMap, Node, Service } from '../../objects/types.ts';
import { floatingIpSettingsOf } from '../network/floating-ips.ts';
import type { Closing } from '../network/closed-namespaces.ts';
import { levelOf } from '../level.ts';
import { networkAccessOf } from '../network/network-settings.ts';
import { get, list } from '../query.ts';
import { serversIn } from '../nodes/servers.ts';
import type { State } from '../state.ts';

/** Followed by a namespace. */
export const deployFactsPath = '/shoal/v1/deploy';

export interface DeployFacts {
  readonly level: number;
  /** The ports that a load balancer of the namespace can't have, such as `22/TCP`, and who uses each. */
  readonly takenPorts: Readonly<Record<string, string>>;
  /** Who is asking. */
  readonly user?: string | undefined;
  /** The ranges of pods' addresses, in CIDR notation. */
  readonly podRanges?: readonly string[] | undefined;
  /** Why the project's scheduled commands must wait, if they must. */
  readonly scheduleHold?: string | undefined;
  /** Whether the project is closed to its neighbours, or should be. */
  readonly closing?: Closing | undefined;
}

export function deployFactsOf(state: State, namespace: string): DeployFacts {
  const level = levelOf(state);
  if (
    floatingIpSettingsOf(state).ranges.length > 0 ||
    parseNetworkConfig(get<ConfigMap>(state, networkConfigKey))?.loadBalancer === 'none'
  )
    return { level, takenPorts: {} };
  const nodes = list<Node>(state, resources.nodes),
    access = networkAccessOf(state),
    addresses = new Set(['', ...nodes.map(internalAddress)]);
  // A port that only some servers use is served on the others.
  const [first = [], ...others] = serversIn(state).map((node) => portsOfNode(node, access));
  const ofServices = list<Service>(state, resources.services)
    .flatMap((service) => [
      ...nodePortClaims(service),
      ...(service.metadata.namespace === namespace ? [] : grantedClaims(service)),
    ])
    .filter(({ ip }) => addresses.has(ip));
  const takenPorts = Object.fromEntries([
    ...[...first].filter(([port]) => others.every((each) => each.has(port))),
    ...ofServices.map(({ port }) => [port, 'another Service']),
    ...nodes.flatMap((node) => [...reservedPorts(node, access)]),
  ]);
  return { level, takenPorts };
}
