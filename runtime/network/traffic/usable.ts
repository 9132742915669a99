// Removes from routes and host ports whatever this host can't or must not use, so that one bad value neither
// reaches nft nor holds up other Services.

import { sameContent } from '../../../cluster/canonical.ts';
import { contains, firstAddress, isIpv4, isLoopback } from '../../../cluster/objects/values/ipv4.ts';
import type { Subnet } from '../../../cluster/objects/values/ipv4.ts';
import type { HostPort, NetworkNode, NetworkPod } from '../../../cluster/ports/pod-network.ts';
import type { Backend, ExternalAddress, Route } from '../../../cluster/ports/traffic.ts';
import { isEndpoint, isPort, isProtocol } from '../nftables/literals.ts';
import type { AddressedPod } from '../nftables/pods.ts';
import type { Shortcuts } from '../nftables/shortcuts.ts';
import { dnsServerPort, shortHash } from '../podnetwork/names.ts';

export interface Surroundings {
  readonly hostIP: string;
  /** This node's. Nodes behind different NATs may share an address, so that alone doesn't identify it. */
  readonly subnet?: Subnet | null | undefined;
  readonly nodes: readonly NetworkNode[];
  /** The subnet of this host's default Docker bridge. Other hosts usually have the same one. */
  readonly dockerSubnet: Subnet | undefined;
  /** The TCP ports that the peer itself listens on. */
  readonly reservedPorts: readonly number[];
  readonly shortcuts?: Shortcuts;
  warn(message: string): void;
}

/** The last result for each route, with a hash of the surroundings for which it holds. */
const checked = new WeakMap<
  Route,
  { readonly context: string; readonly nodes: readonly NetworkNode[] | null; readonly usable: Route | null }
>();

/** The result for a route is the same object as long as its content is the same. */
export function usableRoutes(routes: readonly Route[], around: Surroundings): readonly Route[] {
  const { hostIP, nodes, dockerSubnet, warn } = around;
  const summary = summarize(nodes, hostIP),
    { nodeAddresses, remoteNodes } = summary;
  const gateway = around.subnet ? firstAddress(around.subnet) : summary.gateway;
  /** Whether the result for the current route depends on the other nodes. Few do. */
  let usesNodes = false;

  function isReachable({ name }: Route, backend: Backend): boolean {
    if (!isEndpoint(backend)) return false;
    const { ip, node = '' } = backend;
    if (dockerSubnet === undefined || !contains(dockerSubnet, ip)) return true;
    usesNodes = true;
    if (!remoteNodes.has(node) || nodeAddresses.has(ip)) return true;
    warn(
      `Service ${name} skips its pods on node ${node}, which are on that host's Docker bridge; ` +
        'restart them to move them to the pod network',
    );
    return false;
  }

  // A connection is redirected only once, so a Service that leads to cluster DNS must name the server's own port.
  const redirected = (backend: Backend): Backend =>
    backend.port === 53 && backend.ip === gateway ? { ...backend, port: dnsServerPort } : backend;

  // Likewise, one that leads to a router's address must take the shortcut itself.
  const shortcuts = [around.shortcuts?.own ?? [], around.shortcuts?.others ?? []].flat();
  function shortened(backend: Backend): Backend {
    const ip = shortcuts.find(({ from }) => from === backend.ip)?.to;
    return ip === undefined ? backend : { ...backend, ip };
  }

  function mayRedirect(route: Route, { ip }: ExternalAddress): boolean {
    // A pod on the host's network answers there itself. A redirect would bounce connections between nodes.
    if (!isIpv4(ip) || route.backends.some((backend) => backend.ip === ip && backend.port === route.port)) return false;
    usesNodes = true;
    return !nodeAddresses.has(ip) || !includesReserved(around, route);
  }

  const widened = (route: Route, address: ExternalAddress): ExternalAddress =>
    route.coversPrivateAddresses && address.ip === hostIP ? { ...address, withPrivateAddresses: true } : address;

  function usablePart(route: Route): Route | null {
    if (!isWellFormed(route)) return null;
    const { local, externalAddresses = [], protocol, nodePort, name } = route;
    return {
      ...route,
      nodePort: isReserved(around, protocol, nodePort, `Service ${name}`) ? 0 : nodePort,
      backends: route.backends
        .filter((backend) => isReachable(route, backend))
        .map(redirected)
        .map(shortened),
      externalAddresses: externalAddresses
        .filter((address) => mayRedirect(route, address))
        .map((address) => widened(route, address)),
      ...(local === undefined
        ? {}
        : { local: { ...local, backends: local.backends.filter(isEndpoint).map(shortened) } }),
    };
  }

  const context = shortHash(JSON.stringify([hostIP, gateway, dockerSubnet, around.reservedPorts, shortcuts]));
  return routes
    .map((route) => {
      const known = checked.get(route);
      if (known?.context === context && (known.nodes ?? nodes) === nodes) return known.usable;
      usesNodes = false;
      const fresh = usablePart(route),
        usable = known && sameContent(known.usable, fresh) ? known.usable : fresh;
      checked.set(route, { context, usable, nodes: usesNodes ? nodes : null });
      return usable;
    })
    .filter((route) => route !== null);
}

interface NodeSummary {
  readonly hostIP: string;
  readonly nodeAddresses: ReadonlySet<string>;
  readonly remoteNodes: ReadonlySet<string>;
  readonly gateway: string | null;
}

const summaries = new WeakMap<readonly NetworkNode[], NodeSummary>();

function summarize(nodes: readonly NetworkNode[], hostIP: string): NodeSummary {
  const known = summaries.get(nodes);
  if (known?.hostIP === hostIP) return known;
  const elsewhere = nodes.filter(({ address }) => address !== hostIP && !isLoopback(address));
  const ownSubnet = nodes.find(({ address }) => address === hostIP)?.subnet;
  const summary = {
    hostIP,
    gateway: ownSubnet ? firstAddress(ownSubnet) : null,
    nodeAddresses: new Set([hostIP, ...nodes.map(({ address }) => address)]),
    remoteNodes: new Set(elsewhere.map(({ name }) => name)),
  };
  summaries.set(nodes, summary);
  return summary;
}

function isWellFormed({ clusterIP, protocol, port, lastPort = port, nodePort, affinitySeconds = 1 }: Route): boolean {
  return (
    isEndpoint({ ip: clusterIP, port }) &&
    isPort(lastPort) &&
    isProtocol(protocol) &&
    (nodePort === 0 || isPort(nodePort)) &&
    Number.isInteger(affinitySeconds) &&
    affinitySeconds > 0
  );
}

/** The pods that have an address on the bridge. */
export function usablePods(
  pods: readonly NetworkPod[],
  addressOf: (uid: string) => string | undefined,
  around: Surroundings,
): readonly AddressedPod[] {
  function isUsable({ protocol, hostIP, hostPort, containerPort }: HostPort): boolean {
    if (hostIP !== '' && !isIpv4(hostIP)) {
      around.warn(`host port ${hostPort} is not served on ${JSON.stringify(hostIP)}, which is not an IPv4 address`);
      return false;
    }
    return (
      isProtocol(protocol) &&
      isPort(hostPort) &&
      isPort(containerPort) &&
      !isReserved(around, protocol, hostPort, 'a pod')
    );
  }
  return pods.flatMap((pod) => {
    const ip = addressOf(pod.uid);
    return ip === undefined ? [] : [{ ...pod, ip, hostPorts: pod.hostPorts.filter(isUsable) }];
  });
}

const includesReserved = (around: Surroundings, { name, protocol, port, lastPort = port }: Route): boolean =>
  around.reservedPorts.some(
    (each) => each >= port && each <= lastPort && isReserved(around, protocol, each, `Service ${name}`),
  );

function isReserved({ reservedPorts, warn }: Surroundings, protocol: string, port: number, user: string): boolean {
  if (protocol !== 'TCP' || !reservedPorts.includes(port)) return false;
  warn(`${user} can't have port ${port} of the node, because the peer listens on it; choose another port`);
  return true;
}
