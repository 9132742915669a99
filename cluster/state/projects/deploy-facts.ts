// What `shoal deploy` must know of the cluster, and a user whose rights end at one namespace can't read from its objects.

import { networkConfigKey, parseNetworkConfig } from '../../objects/network/network-config.ts';
import { publicAddressOf } from '../../objects/network/node-exposure.ts';
import { internalAddress } from '../../objects/network/node-network.ts';
import { portsOfNode, reservedPorts } from '../../objects/network/node-ports.ts';
import { grantedClaims, nodePortClaims, withRanges } from '../../objects/network/service-claims.ts';
import type { NetworkMember } from '../../objects/network/shared-networks.ts';
import type { Guard } from '../../objects/network/site-middlewares.ts';
import { resources } from '../../objects/objects.ts';
import { isWitnessNode } from '../../objects/records/nodes/witness.ts';
import type { ConfigMap, Node, Service } from '../../objects/types.ts';
import { floatingIpSettingsOf } from '../network/floating-ips.ts';
import { levelOf } from '../level.ts';
import { networkAccessOf } from '../network/network-settings.ts';
import { get, list } from '../query.ts';
import { serversIn } from '../nodes/servers.ts';
import type { State } from '../state.ts';
import type { SizeLimits } from './size-limits.ts';
import type { Claim } from '../../objects/network/service-claims.ts';

/** Followed by a namespace. */
export const deployFactsPath = '/shoal/v1/deploy';

export interface DeployFacts {
  readonly level: number;
  /** The ports that a load balancer of the namespace can't have, such as `22/TCP`, and who uses each. */
  readonly takenPorts: Readonly<Record<string, string>>;
  /** Other namespaces' domains that a route of the Gateway API uses, and that route. Only for administrators. */
  readonly routedDomains?: Readonly<Record<string, string>> | undefined;
  /** A node that runs pods has a public address. Release 0.11.0 doesn't say. */
  readonly hasPublicNode?: boolean | undefined;
  readonly sizeLimits?: SizeLimits | undefined;
  /** Who is asking. */
  readonly user?: string | undefined;
  /** Why the project's scheduled commands must wait, if they must. */
  readonly scheduleHold?: string | undefined;
  /** The middlewares that an administrator has defined for all projects, with the guards in each. */
  readonly sharedMiddlewares?: Readonly<Record<string, readonly Guard[]>> | undefined;
  /** Absent until the cluster can close projects. */
  readonly isolation?: Isolation | undefined;
}

export interface Isolation {
  /** The project is open, and no administrator has asked for that. */
  readonly isDue: boolean;
  /** It has Services, on which others may depend. */
  readonly isInUse: boolean;
  readonly hasNeighbours: boolean;
  /** False if no node has a pod network. */
  readonly isEnforced: boolean;
  readonly members: readonly NetworkMember[];
  /** While it is due: its ReferenceGrants through which other namespaces' routes would still lead into it. */
  readonly routeGrants: readonly string[];
}

/** The namespaces whose settings mention a project. */
export interface Neighbours {
  readonly mentions: readonly Mention[];
  /** Those that the caller may not know. */
  readonly unnamedCount: number;
  readonly isComplete: boolean;
}

export interface Mention {
  readonly namespace: string;
  /** Such as `db.shop`. */
  readonly hosts: readonly string[];
}

export function deployFactsOf(state: State, namespace: string): DeployFacts {
  const level = levelOf(state);
  const nodes = list<Node>(state, resources.nodes);
  const hasPublicNode = nodes.some((node) => !isWitnessNode(node) && publicAddressOf(node) !== null);
  if (
    floatingIpSettingsOf(state).ranges.length > 0 ||
    parseNetworkConfig(get<ConfigMap>(state, networkConfigKey))?.loadBalancer === 'none'
  )
    return { level, takenPorts: {}, hasPublicNode };
  const access = networkAccessOf(state);
  const addresses = new Set(['', ...nodes.map(internalAddress)]);
  // A port that only some servers use is served on the others.
  const [first = [], ...others] = serversIn(state).map((node) => portsOfNode(node, access));
  function grantedOnce(service: Service): Claim[] {
    const onNodes = grantedClaims(service).filter(({ ip }) => addresses.has(ip));
    return [...new Map(onNodes.map((claim) => [claim.port, claim])).values()];
  }
  const ofServices = list<Service>(state, resources.services)
    .flatMap((service) => [
      ...nodePortClaims(service),
      ...(service.metadata.namespace === namespace ? [] : withRanges(service, grantedOnce(service))),
    ])
    .filter(({ ip }) => addresses.has(ip));
  const takenPorts = Object.fromEntries([
    ...[...first].filter(([port]) => others.every((each) => each.has(port))),
    ...ofServices.map(({ port }) => [port, 'another Service']),
    ...nodes.flatMap((node) => [...reservedPorts(node, access)]),
  ]);
  return { level, takenPorts, hasPublicNode };
}
