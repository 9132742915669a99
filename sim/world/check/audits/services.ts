// Services: each node's routes, load balancers' addresses, and the slices that mirror Endpoints (docs/guides/networking.md).

import { resources } from '../../../../cluster/objects/objects.ts';
import type {
  ConfigMap,
  Endpoint,
  Endpoints,
  EndpointSlice,
  Node,
  Pod,
  Service,
  ServicePort,
} from '../../../../cluster/objects/types.ts';
import type { Backend } from '../../../../cluster/ports.ts';
import { isReady } from '../facts/phases.ts';
import { firstFinding, lasting, mismatch, skipUnchanged } from './audit.ts';
import type { Audit, AuditContext, SimNode } from './audit.ts';
import { addressOf, isInRange, isLeaving, nameOf, sorted, isWitness } from '../facts/objects.ts';
import type { View } from '../facts/view.ts';

const oracle = 'services-as-told';
const zoneLabel = 'topology.kubernetes.io/zone';

export function auditServices({ nodes }: AuditContext): Audit {
  const servicesIn = (view: View): readonly Service[] =>
    view.list<Service>(resources.services).filter((each) => !isLeaving(view, each));
  const ifChanged = skipUnchanged();
  return {
    agents: ['services', 'paths'],
    drift(node, view) {
      const read = [resources.services, resources.endpointSlices, resources.nodes, resources.namespaces];
      const finding = ifChanged(node, [node.routes(), ...read.map((resource) => view.list(resource))], () =>
        firstFinding(oracle, servicesIn(view), (service) => wrongRoutes(view, node, service, null)),
      );
      return lasting(2_500, finding);
    },
    unsettled(view) {
      const down = nodes()
        .filter(({ lost }) => lost)
        .map(({ name }) => name);
      const routes = (service: Service): string | null =>
        nodes()
          .filter(({ lost }) => !lost)
          .map((node) => wrongRoutes(view, node, service, down))
          .find((wrong) => wrong !== null) ?? null;
      return firstFinding(
        oracle,
        servicesIn(view),
        (service) => routes(service) ?? wrongBalancer(view, service) ?? wrongSlices(view, service),
      );
    },
  };
}

export const slicesOf = (view: View, { metadata }: Service): readonly EndpointSlice[] =>
  view
    .list<EndpointSlice>(resources.endpointSlices, metadata.namespace)
    .filter((slice) => slice.metadata.labels?.['kubernetes.io/service-name'] === metadata.name);

type Target = Endpoint & { readonly address: string };

function targetsOf(view: View, service: Service, { name = '' }: ServicePort): readonly Target[] {
  return slicesOf(view, service)
    .filter(({ addressType }) => addressType === 'IPv4')
    .flatMap(({ endpoints, ports }) => {
      const port = ports?.find((each) => (each.name ?? '') === name)?.port;
      return port === undefined
        ? []
        : (endpoints ?? []).map((each) => ({ ...each, address: `${each.addresses[0]}:${port}` }));
    })
    .filter(
      ({ conditions }) =>
        conditions?.ready !== false || (conditions.serving === true && conditions.terminating === true),
    );
}

/** Keeps the targets that pass each test in turn, unless none does. */
function narrowed(targets: readonly Target[], ...tests: readonly ((target: Target) => boolean)[]): readonly string[] {
  const kept = tests.reduce((left, test) => (left.some(test) ? left.filter(test) : left), targets);
  return sorted(kept.map(({ address }) => address));
}

const addressesOf = (backends: readonly Backend[] = []): readonly string[] =>
  sorted(backends.map(({ ip, port }) => `${ip}:${port}`));

/** `down` names the nodes that this node can't reach. It is null while they aren't known. */
function wrongRoutes(view: View, node: SimNode, service: Service, down: readonly string[] | null): string | null {
  const { metadata, spec, status } = service;
  if (spec.type === 'ExternalName' || spec.clusterIP === 'None') return null;
  const zone = view.get(resources.nodes, '', node.name)?.metadata.labels?.[zoneLabel];
  const isReadyTarget = ({ conditions }: Target): boolean => conditions?.ready !== false;
  const isOwn = ({ nodeName }: Target): boolean => nodeName === node.name;
  const internal = spec.internalTrafficPolicy === 'Local',
    isIngress = metadata.namespace === 'shoal-ingress' && metadata.name === 'traefik';
  const balanced = spec.type === 'LoadBalancer' ? (status?.loadBalancer?.ingress ?? []) : [];
  const nodeAddress = view
    .get<Node>(resources.nodes, '', node.name)
    ?.status?.addresses?.find(({ type }) => type === 'InternalIP')?.address;
  const mayBeUnlisted = mayServeUnlisted(view, node, service) && !balanced.some(({ ip }) => ip === nodeAddress);
  const ranges = spec.loadBalancerSourceRanges?.map((cidr) => addressOf(cidr.split('/')[0] ?? ''));
  for (const port of spec.ports ?? []) {
    const subject = `the route of ${node.name} to ${metadata.name}:${port.port}`;
    const route = node
      .routes()
      .find((each) => each.clusterIP === spec.clusterIP && each.port === port.port && each.protocol === port.protocol);
    if (route === undefined) return `${subject} is missing`;
    const targets = targetsOf(view, service, port),
      own = targets.filter(isOwn),
      backends = addressesOf(route.backends);
    const external = spec.externalTrafficPolicy === 'Local' && (!isIngress || own.some(isReadyTarget));
    const exact =
      down !== null &&
      spec.selector !== undefined &&
      narrowed(
        targets,
        ({ nodeName = '' }) => !down.includes(nodeName),
        isReadyTarget,
        (target) => spec.trafficDistribution === 'PreferSameNode' && isOwn(target),
        (target) => spec.trafficDistribution !== undefined && zone !== undefined && target.zone === zone,
      );
    const wrong = mismatch(subject, {
      backends: [backends, exact || backends.filter((address) => targets.some((each) => each.address === address))],
      'any backend': [backends.length > 0, targets.length > 0],
      'the node port': [route.nodePort, port.nodePort ?? 0],
      'the affinity': [
        route.affinitySeconds,
        spec.sessionAffinity === 'ClientIP' ? spec.sessionAffinityConfig?.clientIP?.timeoutSeconds : null,
      ],
      'the local policies': [
        [route.local?.internal ?? false, route.local?.external ?? false],
        [internal, external],
      ],
      'local backends': [addressesOf(route.local?.backends), internal || external ? narrowed(own, isReadyTarget) : []],
      'the health check': [
        route.healthCheck && [route.healthCheck.port, route.healthCheck.localEndpoints],
        spec.healthCheckNodePort && [spec.healthCheckNodePort, own.filter(isReadyTarget).length],
      ],
      'external addresses': [
        (route.externalAddresses ?? [])
          .filter(({ ip, isExternalIP }) => !mayBeUnlisted || ip !== nodeAddress || isExternalIP)
          .map(({ ip, sourceRanges }) => [ip, sourceRanges?.map(({ base }) => base)]),
        [...balanced.map(({ ip }) => [ip, ranges]), ...(spec.externalIPs ?? []).map((ip) => [ip, null])],
      ],
    });
    if (wrong !== null) return wrong;
  }
  return null;
}

/** A node keeps a load balancer on the nodes' addresses open, also while the status leaves it out. */
function mayServeUnlisted(view: View, { name }: SimNode, service: Service): boolean {
  const node = view.get<Node>(resources.nodes, '', name);
  if (node === null || !isOpenToBalancers(node) || service.spec.loadBalancerIP !== undefined) return false;
  const addresses = view.list<Node>(resources.nodes).flatMap(({ status }) => status?.addresses ?? []);
  return addresses.some(({ address }) => ingressOf(service).includes(address));
}

const isOpenToBalancers = (node: Node): boolean =>
  !isWitness(node) &&
  node.metadata.annotations?.['shoal.dev/peer-id'] !== undefined &&
  node.metadata.labels?.['node.kubernetes.io/exclude-from-external-load-balancers'] === undefined;

export const ingressOf = ({ status }: Service): readonly string[] =>
  sorted((status?.loadBalancer?.ingress ?? []).map(({ ip = '' }) => ip));

/** The `balancer` user plays another load balancer controller, with addresses of its own. */
export const hasOtherBalancer = (service: Service): boolean =>
  ingressOf(service).some((ip) => isInRange(ip, '192.0.2.0/24'));

/**
 * Whether a Service's address should come from the load balancer range. Those that users ask for outside it are in
 * 198.51.100.0/24.
 */
export function usesRange(view: View, { spec }: Service): boolean {
  const { loadBalancerRange, loadBalancer } =
    view.get<ConfigMap>(resources.configMaps, 'kube-system', 'shoal-network')?.data ?? {};
  return (
    loadBalancerRange !== undefined &&
    loadBalancer !== 'none' &&
    spec.type === 'LoadBalancer' &&
    spec.loadBalancerClass === undefined &&
    spec.loadBalancerIP?.startsWith('10.0.') !== false
  );
}

/** While no node is ready, a Service keeps the addresses that it has. */
function openNodes(view: View, service: Service): readonly Node[] {
  const allowed = view.list<Node>(resources.nodes).filter(isOpenToBalancers);
  const ready = allowed.filter(isReady);
  const isListed = ({ status }: Node): boolean =>
    status?.addresses?.some(({ address }) => ingressOf(service).includes(address)) === true;
  return ready.length > 0 ? ready : allowed.filter(isListed);
}

function wrongBalancer(view: View, service: Service): string | null {
  const { spec } = service,
    subject = `Service ${nameOf(service)}`,
    services = view.list<Service>(resources.services);
  const isOff =
    view.get<ConfigMap>(resources.configMaps, 'kube-system', 'shoal-network')?.data?.['loadBalancer'] === 'none';
  const needsHealthCheck = spec.type === 'LoadBalancer' && spec.externalTrafficPolicy === 'Local';
  const sharing = services.filter((each) => each.spec.healthCheckNodePort === spec.healthCheckNodePort);
  if (needsHealthCheck && (!spec.healthCheckNodePort || sharing.length > 1)) {
    return `${subject} has no health check port of its own`;
  }
  if (hasOtherBalancer(service) || usesRange(view, service)) return null;
  const portsOf = (each: Service): readonly string[] =>
    (each.spec.ports ?? []).map(({ port, protocol }) => `${port}/${protocol} ${each.spec.loadBalancerIP}`);
  const isTaken = services
    .filter((other) => !hasOtherBalancer(other))
    .some(
      (other) =>
        other !== service &&
        ingressOf(other).length > 0 &&
        portsOf(other).some((port) => portsOf(service).includes(port)),
    );
  const isReserved =
    spec.loadBalancerIP === undefined && spec.ports?.some(({ port }) => [22, 6443, 7443].includes(port));
  if (spec.type !== 'LoadBalancer' || spec.loadBalancerClass !== undefined || isOff || isTaken || isReserved) {
    return mismatch(subject, { 'the addresses': [ingressOf(service), []] });
  }
  // A node's address among the external IPs of another Service holds the port too, if it was there first.
  const own = view.list<Node>(resources.nodes).flatMap(({ status }) => status?.addresses ?? []);
  const isContested = services.some(
    (other) =>
      own.some(({ address }) => other.spec.externalIPs?.includes(address)) &&
      portsOf(other).some((port) => portsOf(service).includes(port)),
  );
  if (isContested && ingressOf(service).length === 0) return null;
  const open = openNodes(view, service);
  const serving = open.filter(
    (node) =>
      needsHealthCheck &&
      isReady(node) &&
      slicesOf(view, service).some(({ endpoints }) =>
        endpoints?.some(({ nodeName, conditions }) => nodeName === nameOf(node) && conditions?.ready === true),
      ),
  );
  const addresses = (serving.length > 0 ? serving : open).map(
    ({ status }) => status?.addresses?.find(({ type }) => type === 'InternalIP')?.address ?? '',
  );
  return mismatch(subject, {
    'the addresses': [
      ingressOf(service),
      spec.loadBalancerIP === undefined ? sorted(addresses) : [spec.loadBalancerIP],
    ],
  });
}

/** Endpoints carry their pod's host name and zone. Without a selector, the slices mirror the Endpoints object. */
function wrongSlices(view: View, service: Service): string | null {
  const { namespace, name } = service.metadata,
    subject = `Service ${name}`;
  if (service.spec.type === 'ExternalName') return null;
  const endpoints = slicesOf(view, service).flatMap((slice) => slice.endpoints ?? []);
  if (service.spec.selector === undefined) {
    if (name === 'kubernetes') return null;
    const subsets = view.get<Endpoints>(resources.endpoints, namespace, name)?.subsets ?? [];
    const wanted = subsets.flatMap(({ addresses = [], notReadyAddresses = [] }) => [
      ...addresses.map(({ ip }) => `${ip} true`),
      ...notReadyAddresses.map(({ ip }) => `${ip} false`),
    ]);
    return mismatch(subject, {
      'the endpoints': [
        sorted(endpoints.map(({ addresses, conditions }) => `${addresses[0]} ${conditions?.ready}`)),
        sorted(wanted),
      ],
    });
  }
  for (const { targetRef, hostname, nodeName, zone } of endpoints) {
    const pod = view.get<Pod>(resources.pods, namespace, targetRef?.name);
    const wrong = mismatch(`endpoint ${targetRef?.name} of ${subject}`, {
      'the node': [nodeName, pod?.spec.nodeName],
      'the zone': [zone, view.get(resources.nodes, '', nodeName)?.metadata.labels?.[zoneLabel]],
      'the host name': [
        hostname,
        (pod?.spec as { subdomain?: string } | undefined)?.subdomain === name ? pod?.spec.hostname : null,
      ],
    });
    if (wrong !== null) return wrong;
  }
  return null;
}
