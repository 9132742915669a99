// Decides who gets an address and port that more than one party claims.
//
// The host's own programs come first, then node ports, load balancers and external IPs. The API and the load balancer
// refuse most conflicts. This also covers objects from earlier releases and programs that started to listen later.

import { isLoopback } from '../../../cluster/objects/values/ipv4.ts';
import { defaultNetworkAccess } from '../../../cluster/objects/network/network-access.ts';
import { portName } from '../../../cluster/objects/network/node-ports.ts';
import { internalAddressError } from '../../../cluster/objects/network/service-claims.ts';
import type { NetworkPlan } from '../../../cluster/ports/pod-network.ts';
import type { ExternalAddress, Route } from '../../../cluster/ports/traffic.ts';
import { networkSettingsName } from '../../../cluster/state/network/network-settings.ts';
import type { AddressedPod } from '../nftables/pods.ts';
import type { Listener } from '../podnetwork/listeners.ts';
import { isInRange } from '../../../cluster/objects/values/port-ranges.ts';

export interface ClaimContext {
  readonly plan: NetworkPlan;
  /** The programs that listen on this host. */
  readonly listeners: readonly Listener[];
  /** All addresses of this host, not only the node's. */
  hostAddresses(): ReadonlySet<string>;
  warn(message: string): void;
}

const takeoverHint = `choose another port, or add it to takeoverPorts in ${networkSettingsName}`;
const serviceOf = ({ name }: Route): string => name.split(':')[0] ?? '';

/** Removes the external addresses that a route may not have. Other routes stay the same objects. */
export function withoutConflicts(routes: readonly Route[], context: ClaimContext): readonly Route[] {
  const claimants = routes.filter(({ externalAddresses = [] }) => externalAddresses.length > 0);
  if (claimants.length === 0) return routes;
  const refusalOf = createJudge(routes, claimants, context);
  return routes.map((route) => {
    const allowed = route.externalAddresses?.filter((address) => {
      const refusal = refusalOf(route, address);
      if (refusal !== null) context.warn(`Service ${route.name} is not served on ${address.ip}: ${refusal}`);
      return refusal === null;
    });
    return allowed === undefined || allowed.length === route.externalAddresses?.length
      ? route
      : { ...route, externalAddresses: allowed };
  });
}

function createJudge(
  routes: readonly Route[],
  claimants: readonly Route[],
  { plan, listeners, hostAddresses }: ClaimContext,
): (route: Route, address: ExternalAddress) => string | null {
  const { access = defaultNetworkAccess, internalRanges = [], portsInUse } = plan;
  const own = hostAddresses(),
    nodes = new Set(plan.nodes.map(({ address }) => address));
  const programs = new Set(
    protectedListeners(listeners, plan).map(({ ip, port, protocol }) => `${ip}:${portName(port, protocol)}`),
  );
  const nodePorts = new Map(
    routes
      .filter(({ nodePort }) => nodePort > 0)
      .map((route) => [portName(route.nodePort, route.protocol), serviceOf(route)]),
  );
  const owners = new Map<string, string>();
  for (const wantsExternalIPs of [false, true]) {
    for (const route of claimants) {
      for (const { ip, isExternalIP = false } of route.externalAddresses ?? []) {
        const key = `${ip}:${portName(route.port, route.protocol)}`;
        if (isExternalIP === wantsExternalIPs && !owners.has(key)) owners.set(key, serviceOf(route));
      }
    }
  }

  return (route, { ip }) => {
    const internal = internalAddressError(ip, internalRanges, access);
    if (internal !== null) return `${internal}; choose another address`;
    const port = portName(route.port, route.protocol),
      service = serviceOf(route);
    const reserved = usedInRange(route, portsInUse?.get(ip));
    if (reserved !== undefined) return `port ${reserved[0]} is used by ${reserved[1]}; ${takeoverHint}`;
    const isOwn = !isLoopback(ip) && (own.has(ip) || ip === plan.self?.address);
    const isListening = isOwn && (programs.has(`:${port}`) || programs.has(`${ip}:${port}`));
    const user = portsInUse?.get(ip)?.get(port) ?? (isListening ? 'a program on the host' : undefined);
    if (user !== undefined) return `port ${port} is used by ${user}; ${takeoverHint}`;
    const holder = (isOwn || nodes.has(ip) ? nodePorts.get(port) : undefined) ?? owners.get(`${ip}:${port}`) ?? service;
    // Services of one namespace may share an address, as while one replaces the other.
    return holder.split('/')[0] === service.split('/')[0] ? null : `port ${port} is used by Service ${holder}`;
  };
}

/** The first port of the route's range that is in use, and its user. */
const usedInRange = (route: Route, users: ReadonlyMap<string, string> = new Map()): [string, string] | undefined =>
  route.lastPort === undefined ? undefined : [...users].find(([name]) => isInRoute(route, name));

/** Whether the port, such as `53/UDP`, is one of the route's range. */
function isInRoute({ port, lastPort, protocol }: Route, name: string): boolean {
  const [number, own = ''] = name.split('/');
  return lastPort !== undefined && isInRange({ port, lastPort, protocol }, { port: Number(number), protocol: own });
}

/** The listeners that a node port or host port would otherwise hide. The rules leave their connections alone. */
export function contestedListeners(
  routes: readonly Route[],
  pods: readonly AddressedPod[],
  { plan, listeners, warn }: ClaimContext,
): readonly Listener[] {
  const claims = new Map([
    ...routes
      .filter(({ nodePort }) => nodePort > 0)
      .map(({ nodePort, protocol, name }) => [portName(nodePort, protocol), `Service ${name}`] as const),
    ...pods.flatMap(({ ip, hostPorts }) =>
      hostPorts.map(({ hostPort, protocol }) => [portName(hostPort, protocol), `the pod at ${ip}`] as const),
    ),
  ]);
  const onPrivateAddresses = new Set(
    routes
      .filter(({ externalAddresses }) => externalAddresses?.some(({ withPrivateAddresses }) => withPrivateAddresses))
      .map(({ port, protocol }) => portName(port, protocol)),
  );
  const ranges = routes.filter(({ lastPort }) => lastPort !== undefined);
  return protectedListeners(listeners, plan).filter(({ ip, port, protocol }) => {
    const name = portName(port, protocol),
      claimant = claims.get(name);
    if (claimant !== undefined && (ip === '' || ip === plan.self?.address)) {
      warn(`${claimant} can't have port ${name} of this node, because a program on the host uses it; ${takeoverHint}`);
    }
    return claimant !== undefined || onPrivateAddresses.has(name) || ranges.some((route) => isInRoute(route, name));
  });
}

function protectedListeners(listeners: readonly Listener[], { access }: NetworkPlan): readonly Listener[] {
  return listeners.filter(({ port, protocol }) => access?.takeoverPorts.includes(portName(port, protocol)) !== true);
}
