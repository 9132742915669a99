// Where a new connection goes, and whether it may: the Service routes and the network policies that Shoal's own agents
// have set on each node.

import { contains } from '../../../cluster/objects/values/ipv4.ts';
import type { Route } from '../../../cluster/ports.ts';
import type { Machine } from '../../world/machine.ts';
import type { Endpoint } from './socket.ts';
import type { KernelWorld } from './surroundings.ts';

export interface Address {
  readonly ip: string;
  readonly port: number;
}

/** `dropped` connections are tried again, like those whose first packet is lost. A `choice` picks a Service's backend. */
export type Router = (from: Endpoint, wanted: Address, choice?: number) => Address | 'refused' | 'dropped';

type Protocol = 'TCP' | 'UDP';

export function createRouter({ world, nowMs }: KernelWorld, protocol: Protocol = 'TCP'): Router {
  /** By route and client, for Services with session affinity. */
  const lastBackends = new Map<string, { readonly ip: string; readonly untilMs: number }>();

  function chooseBackend(
    from: Endpoint,
    route: Route,
    backends: Route['backends'],
    choice?: number,
  ): Address | undefined {
    const drawn = backends[choice === undefined ? from.random.below(backends.length) : choice % backends.length];
    if (route.affinitySeconds === undefined || drawn === undefined) return drawn;
    for (const [key, { untilMs }] of lastBackends) if (untilMs < nowMs()) lastBackends.delete(key);
    const key = `${route.name} ${from.ip}`;
    const backend = backends.find(({ ip }) => ip === lastBackends.get(key)?.ip) ?? drawn;
    lastBackends.set(key, { ip: backend.ip, untilMs: nowMs() + route.affinitySeconds * 1000 });
    return backend;
  }

  return (from, wanted, choice) => {
    const { ip, port } = wanted;
    const node = world.machines.find(({ hostIP }) => hostIP === ip);
    const routes = from.machine.traffic.routes().filter((route) => route.protocol === protocol);
    const exact = routes.find((route) => (node === undefined ? serves(route, wanted) : route.nodePort === port));
    const route = exact ?? routes.find(({ clusterIP, allPorts }) => clusterIP === ip && allPorts === true);
    if (route === undefined) return (node && hostPortOn(node, port, protocol)) ?? wanted;
    if (route.handover !== undefined) return 'dropped';
    const isLocal = route.local?.internal === true && route.clusterIP === ip;
    const backend = chooseBackend(from, route, isLocal ? route.local.backends : route.backends, choice);
    if (backend === undefined) return isLocal ? 'dropped' : 'refused';
    return { ip: backend.ip, port: exact === undefined ? port : backend.port };
  };
}

const serves = (route: Route, { ip, port }: Address): boolean =>
  route.port === port && (route.clusterIP === ip || (route.externalAddresses ?? []).some((each) => each.ip === ip));

function hostPortOn({ podNetwork, host }: Machine, port: number, protocol: Protocol): Address | undefined {
  for (const { uid, hostPorts } of podNetwork.plan()?.pods ?? []) {
    const mapping = hostPorts.find((each) => each.protocol === protocol && each.hostPort === port);
    const sandbox = mapping && host.inspect().sandboxes.find(({ pod, running }) => running && pod.uid === uid);
    if (sandbox) return { ip: sandbox.ip, port: mapping.containerPort };
  }
  return undefined;
}

/** Whether NetworkPolicies let a connection through. A pod is always open to itself and to its own node. */
export function isAllowed(from: Endpoint, to: Endpoint, port: number, protocol: Protocol = 'TCP'): boolean {
  if (from.isOutside) return true;
  if (from.machine === to.machine && (from.pod === to.pod || from.ip === from.machine.hostIP)) return true;
  return passes(from, 'egress', to.ip, port, protocol) && passes(to, 'ingress', from.ip, port, protocol);
}

function passes(
  { machine, pod }: Endpoint,
  direction: 'ingress' | 'egress',
  otherIp: string,
  port: number,
  protocol: Protocol,
): boolean {
  const rules = machine.podNetwork.plan()?.pods.find(({ uid }) => uid === pod)?.[direction] ?? null;
  if (rules === null) return true;
  return rules.some(
    ({ peers, except, ports }) =>
      (ports === null || (ports.protocol === protocol && ports.first <= port && port <= ports.last)) &&
      peers.some((range) => contains(range, otherIp)) &&
      !except.some((range) => contains(range, otherIp)),
  );
}
