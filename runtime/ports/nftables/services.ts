// The nftables rules for Services: maps from address and port to a chain that picks an endpoint.
// The routes must have passed `usableRoutes`.

import { podNetworkLimits } from '../../../cluster/limits/pod-network.ts';
import { isLoopback } from '../../../cluster/objects/ipv4.ts';
import type { Backend, Route } from '../../../cluster/ports/traffic.ts';
import { masqueradeMark, shortHash } from '../podnetwork/names.ts';
import { rangeSet } from './literals.ts';
import { chain, set, verdictMap } from './table.ts';
import type { TableObject } from './table.ts';

const frontendType = 'ipv4_addr . inet_proto . inet_service';
/** Replies to a local pod pass through this node anyway. For any other client, source NAT makes sure of it. */
const markForeign = `ip saddr != @local-pods ct mark set ct mark or ${masqueradeMark}`;

export function serviceObjects(routes: readonly Route[]): readonly TableObject[] {
  const objects = new Map<string, TableObject>();
  const add = (object: TableObject): string => {
    objects.set(object.name, object);
    return object.name;
  };
  const clusterIPs = new Set(routes.map(({ clusterIP }) => clusterIP));
  const frontends = new Map<string, string>(), nodePorts = new Map<string, string>();
  const unserved: string[] = [];

  for (const route of routes) {
    const protocol = route.protocol.toLowerCase();
    const frontend = (ip: string): string => `${ip} . ${protocol} . ${route.port}`;
    const addresses = (route.externalAddresses ?? []).filter(({ ip }) => !isLoopback(ip) && !clusterIPs.has(ip));
    if (route.backends.length === 0) {
      unserved.push(...addresses.map(({ ip }) => frontend(ip)));
      continue;
    }
    const id = shortHash(`${route.name}/${route.protocol}`);
    const { internal, external } = verdicts(id, route, add);
    frontends.set(frontend(route.clusterIP), internal);
    if (route.nodePort > 0) nodePorts.set(`${protocol} . ${route.nodePort}`, external);
    for (const { ip, sourceRanges } of addresses) {
      if (frontends.has(frontend(ip))) continue;
      const allowed = sourceRanges?.length ? [`ip saddr ${rangeSet(sourceRanges)} ${external}`] : [];
      const verdict = sourceRanges === null ? external : `goto ${add(chain(`sources-${id}`, [...allowed, 'drop']))}`;
      frontends.set(frontend(ip), verdict);
    }
  }
  return [
    ...objects.values(),
    verdictMap('services', frontendType, frontends),
    verdictMap('node-ports', 'inet_proto . inet_service', nodePorts),
    set('cluster-ips', 'ipv4_addr', clusterIPs),
    set('no-endpoints', frontendType, unserved),
  ];
}

/** Adds an object to the table and returns its name. */
type Add = (object: TableObject) => string;

/** Where connections go that arrive at the cluster IP (internal) and at any other address (external). */
function verdicts(id: string, route: Route, add: Add): { readonly internal: string; readonly external: string } {
  const anywhere = `goto ${add(chain(`svc-${id}`, [markForeign, ...pick(id, route, route.backends, add)]))}`;
  const { local } = route;
  if (local === undefined) return { internal: anywhere, external: anywhere };
  const here = `goto ${add(chain(`local-${id}`, pick(id, route, local.backends, add)))}`;
  // The external policy doesn't apply to this node's own pods and processes.
  const byOrigin = [`ip saddr @local-pods ${anywhere}`, `fib saddr type local ${anywhere}`, here];
  return {
    internal: local.internal ? here : anywhere,
    external: local.external ? `goto ${add(chain(`external-${id}`, byOrigin))}` : anywhere,
  };
}

/** Rules that send a connection to one of the backends, each with equal probability. */
function pick(id: string, route: Route, backends: readonly Backend[], add: Add): readonly string[] {
  if (backends.length === 0) return ['drop'];
  const dnat = `meta l4proto ${route.protocol.toLowerCase()} dnat ip to`;
  const targets = backends.map(({ ip, port }, index) => `${index} : ${ip} . ${port}`).join(', ');
  const random = `${dnat} numgen random mod ${backends.length} map { ${targets} }`;
  const seconds = route.affinitySeconds;
  if (seconds === undefined) return [random];

  const { affinityClientsMax } = podNetworkLimits;
  const declaration = `type ipv4_addr; flags dynamic,timeout; timeout ${seconds}s; size ${affinityClientsMax};`;
  const sticky = backends.map(({ ip, port }) => {
    const name = `clients-${shortHash(`${id} ${ip}:${port} ${seconds}`)}`;
    add({ kind: 'set', name, declaration, content: null });
    return { name, send: `update @${name} { ip saddr } ${dnat} ${ip}:${port}` };
  });
  return [
    ...sticky.map(({ name, send }) => `ip saddr @${name} ${send}`),
    ...sticky.map(({ send }, index) => `numgen random mod ${backends.length - index} 0 ${send}`),
    // Reached only when the sets are full.
    random,
  ];
}
