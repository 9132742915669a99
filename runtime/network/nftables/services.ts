// The nftables rules for Services: maps from address and port to a chain that picks an endpoint.
// The routes must have passed `usableRoutes`.

import { sameContent } from '../../../cluster/canonical.ts';
import { podNetworkLimits } from '../../../cluster/limits/pod-network.ts';
import { memoize } from '../../../cluster/memoize.ts';
import { isLoopback } from '../../../cluster/objects/values/ipv4.ts';
import type { Subnet } from '../../../cluster/objects/values/ipv4.ts';
import type { Backend, Route } from '../../../cluster/ports/traffic.ts';
import { masqueradeMark, shortHash } from '../podnetwork/names.ts';
import { rangeSet } from './literals.ts';
import { chain, elementMap, set } from './table.ts';
import type { TableObject } from './table.ts';

const frontendType = 'ipv4_addr . inet_proto . inet_service';
/** Replies to a local pod pass through this node anyway. For any other client, source NAT makes sure of it. */
const markForeign = `ip saddr != @local-pods ct mark set ct mark or ${masqueradeMark}`;

/** Most updates change only endpoints, which leaves the maps as they were. */
let last: { readonly rules: readonly RouteRules[]; readonly maps: readonly TableObject[] } | undefined;

export function serviceObjects(routes: readonly Route[]): readonly TableObject[] {
  const rules = routes.map(rulesOf),
    before = last?.rules;
  const sameFrontends =
    before?.length === rules.length &&
    rules.every((each, at) => each === before[at] || sameContent(each.frontends, before[at]?.frontends));
  last = { rules, maps: last !== undefined && sameFrontends ? last.maps : mapsOf(rules.map((each) => each.frontends)) };
  const objects: TableObject[] = [];
  for (const each of rules) for (const object of each.objects) objects.push(object);
  return objects.concat(last.maps);
}

/** The rules for ranges of ports: at a Service's addresses, and at any private address of this host. */
export function rangeRules(routes: readonly Route[]): RangeRules {
  const all = routes.filter(({ lastPort, backends }) => lastPort !== undefined && backends.length > 0).map(rulesOf);
  return { own: all.flatMap(({ ranges }) => ranges.own), anyPrivate: all.flatMap(({ ranges }) => ranges.anyPrivate) };
}

interface RangeRules {
  readonly own: readonly string[];
  readonly anyPrivate: readonly string[];
}

/** One rule for each verdict, however many ports and addresses there are. */
function rangeRulesOf(route: Route, doors: readonly { readonly ip: string; readonly verdict: string }[]): RangeRules {
  const ports = `${route.protocol.toLowerCase()} dport ${route.port}-${route.lastPort}`;
  const isWidened = (ip: string): boolean =>
    route.externalAddresses?.some((each) => each.ip === ip && each.withPrivateAddresses) === true;
  return {
    own: [...Map.groupBy(doors, ({ verdict }) => verdict)].map(
      ([verdict, same]) => `ip daddr { ${[...new Set(same.map(({ ip }) => ip))].join(', ')} } ${ports} ${verdict}`,
    ),
    anyPrivate: doors.filter(({ ip }) => isWidened(ip)).map(({ verdict }) => `${ports} ${verdict}`),
  };
}

function mapsOf(all: readonly Frontends[]): readonly TableObject[] {
  const clusterIPs = new Set(all.map(({ clusterIP }) => clusterIP)),
    unserved: string[] = [];
  const frontends = new Map<string, string>(),
    nodePorts = new Map<string, string>();
  const privatePorts = new Map<string, string>();
  for (const { isServed, internal, nodePort, external } of all) {
    const addresses = external.filter(({ ip }) => !clusterIPs.has(ip));
    if (!isServed) {
      unserved.push(...addresses.map(({ key }) => key));
      continue;
    }
    frontends.set(internal.key, internal.element);
    if (nodePort !== null) nodePorts.set(nodePort.key, nodePort.element);
    for (const { key, element } of addresses) if (!frontends.has(key)) frontends.set(key, element);
    for (const { key, element } of addresses.flatMap(({ anyPrivate }) => anyPrivate ?? []))
      if (!privatePorts.has(key)) privatePorts.set(key, element);
  }
  return [
    elementMap('services', frontendType, [...frontends.values()]),
    elementMap(
      'all-ports',
      'ipv4_addr',
      all.flatMap(({ isServed, allPorts }) => (isServed ? (allPorts ?? []) : [])),
    ),
    elementMap('node-ports', 'inet_proto . inet_service', [...nodePorts.values()]),
    elementMap('private-ports', 'inet_proto . inet_service', [...privatePorts.values()]),
    set('cluster-ips', 'ipv4_addr', clusterIPs),
    set('no-endpoints', frontendType, unserved),
  ];
}

/** One entry of a verdict map. */
interface Entry {
  readonly key: string;
  readonly element: string;
}

interface RouteRules {
  readonly objects: readonly TableObject[];
  readonly frontends: Frontends;
  readonly ranges: RangeRules;
}

/** What one route adds to the maps. */
interface Frontends {
  readonly clusterIP: string;
  readonly isServed: boolean;
  readonly internal: Entry;
  readonly allPorts: string | null;
  readonly nodePort: Entry | null;
  readonly external: readonly (Entry & { readonly ip: string; readonly anyPrivate: Entry | null })[];
}

const rulesOf = memoize((route: Route): RouteRules => {
  const objects = new Map<string, TableObject>();
  const add = (object: TableObject): string => {
    objects.set(object.name, object);
    return object.name;
  };
  const id = shortHash(`${route.name}/${route.protocol}`),
    protocol = route.protocol.toLowerCase();
  const entry = (key: string, verdict: string): Entry => ({ key, element: `${key} : ${verdict}` });
  const frontend = (ip: string): string => `${ip} . ${protocol} . ${route.port}`;
  const { internal, external } = verdicts(id, route, add);
  const onlyFor = (door: string, clients: readonly Subnet[] | undefined): string =>
    clients === undefined ? external : `goto ${add(chain(`${door}-${id}`, admitting(clients, external)))}`;
  const addresses = (route.externalAddresses ?? [])
    .filter(({ ip }) => !isLoopback(ip))
    .map(({ ip, sourceRanges, withPrivateAddresses }) => {
      const allowed = sourceRanges?.length ? [`ip saddr ${rangeSet(sourceRanges)} ${external}`] : [];
      const verdict =
        sourceRanges === null
          ? onlyFor('clients', route.clients)
          : `goto ${add(chain(`sources-${id}`, [...allowed, 'drop']))}`;
      const anyPrivate = withPrivateAddresses ? entry(`${protocol} . ${route.port}`, verdict) : null;
      return { ip, verdict, anyPrivate, ...entry(frontend(ip), verdict) };
    });
  const frontends = {
    clusterIP: route.clusterIP,
    isServed: route.backends.length > 0,
    internal: entry(frontend(route.clusterIP), internal),
    allPorts: route.allPorts ? `${route.clusterIP} : goto ${add(chain(`any-${id}`, anyPortRules(route)))}` : null,
    nodePort:
      route.nodePort > 0
        ? entry(`${protocol} . ${route.nodePort}`, onlyFor('node-clients', route.nodePortClients))
        : null,
    external: addresses,
  };
  const doors = route.lastPort === undefined ? [] : [{ ip: route.clusterIP, verdict: internal }, ...addresses];
  return { frontends, ranges: rangeRulesOf(route, doors), objects: frontends.isServed ? [...objects.values()] : [] };
});

/** Rules that pass nodes, pods and these clients on, and drop the rest. */
function admitting(clients: readonly Subnet[], verdict: string): readonly string[] {
  const listed = clients.length > 0 ? [`ip saddr ${rangeSet(clients)}`] : [];
  const matches = [...listed, 'ip saddr @all-pods', 'ip saddr @nodes', 'fib saddr type local'];
  return [...matches.map((match) => `${match} ${verdict}`), 'drop'];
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

function anyPortRules({ backends, local }: Route): readonly string[] {
  const targets = local?.internal ? local.backends : backends;
  return [
    markForeign,
    ...targets.map(({ ip }, index) => `numgen random mod ${targets.length - index} 0 dnat ip to ${ip}`),
  ];
}

/** Rules that send a connection to one of the backends, each with equal probability. */
function pick(id: string, route: Route, backends: readonly Backend[], add: Add): readonly string[] {
  if (backends.length === 0) return ['drop'];
  const dnat = `meta l4proto ${route.protocol.toLowerCase()} dnat ip to`;
  // Without a port in the target, the connection keeps its own.
  const targetOf = ({ ip, port }: Backend): string => (route.lastPort === undefined ? `${ip}:${port}` : ip);
  const random = randomRules(dnat, backends.map(targetOf));
  const seconds = route.affinitySeconds;
  if (seconds === undefined) return random;

  // With a `size`, the kernel would allocate the whole table at once. Without, it grows the table up to 65,535 clients.
  const declaration = `type ipv4_addr; flags dynamic,timeout; timeout ${seconds}s;`;
  const sticky = backends.map(({ ip, port }) => {
    const name = `clients-${shortHash(`${id} ${ip}:${port} ${seconds}`)}`;
    add({ kind: 'set', name, declaration, content: null });
    return { name, send: `update @${name} { ip saddr } ${dnat} ${targetOf({ ip, port })}` };
  });
  return [
    ...sticky.map(({ name, send }) => `ip saddr @${name} ${send}`),
    ...sticky.map(({ send }, index) => `numgen random mod ${backends.length - index} 0 ${send}`),
    // Reached only when the sets are full.
    ...random,
  ];
}

/** A target is an address, with or without a port. */
function randomRules(dnat: string, targets: readonly string[]): readonly string[] {
  if (targets.length <= podNetworkLimits.endpointRulesMax)
    return targets.map((target, index) => `numgen random mod ${targets.length - index} 0 ${dnat} ${target}`);
  const elements = targets.map((target, index) => `${index} : ${target.replace(':', ' . ')}`).join(', ');
  return [`${dnat} numgen random mod ${targets.length} map { ${elements} }`];
}
