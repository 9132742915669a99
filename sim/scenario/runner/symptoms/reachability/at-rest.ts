// Finds the request paths in one version of the manifests that never work, or that work only for some pods. Requests
// are checked against pod templates rather than running pods, so this also covers Jobs and workloads whose pods don't
// start.

import { servedPorts } from '../../../../../cluster/objects/kinds/served-ports.ts';
import { matchesLabels } from '../../../../../cluster/objects/selector.ts';
import type { Service } from '../../../../../cluster/objects/types.ts';
import { podsMatching } from '../../../../../cluster/state/pods-by-label.ts';
import type { ObjectInput } from '../../../../../sdk/client.ts';
import { asksForPods, idOf, namespaceOf, ofKind, rollingKinds } from '../../../file/surroundings/objects.ts';
import { templateOf, titleOf } from '../../../file/surroundings/objects.ts';
import { dataFinder } from '../../../file/surroundings/settings.ts';
import { deadEndFault, inDoubt, podsText, policyFault, refusalFault, serviceFault, serviceNamedBy } from './faults.ts';
import type { Fault } from './faults.ts';
import { isOpaque, progressOf, routeOf, send } from './hops.ts';
import type { Answer, Refusal, Route } from './hops.ts';
import type { Server } from './listening.ts';
import { podFrom } from './paths.ts';
import type { Path } from './paths.ts';
import { dnsBlockadeOf } from './policies.ts';
import type { Network } from './policies.ts';

export interface Version {
  readonly objects: readonly ObjectInput[];
  readonly ids: ReadonlySet<string>;
  readonly templates: readonly Server[];
}

export function versionOf(objects: readonly ObjectInput[]): Version {
  const dataIn = dataFinder(objects);
  const templates = objects.flatMap((workload) => {
    const template = templateOf(workload);
    return template ? { workload, pod: podFrom(workload, template), dataOf: dataIn(namespaceOf(workload)) } : [];
  });
  return { objects, ids: new Set(objects.map(idOf)), templates };
}

export function faultsAtRest(network: Network, version: Version, paths: readonly Path[]): Fault[] {
  const faults = paths.flatMap((path) => faultOf(network, version, path) ?? []);
  return [...faults, ...dnsFaults(network, version, paths)];
}

interface Reply {
  readonly server: Server;
  readonly outcome: Answer | Refusal;
}

/**
 * Tries the request against each workload that the Service selects. Returns the outcomes, sorted by how far the request
 * got, furthest first.
 */
export function repliesTo(network: Network, { templates }: Version, route: Route): Reply[] {
  return templates
    .map((server) => ({ server, outcome: send(network, route, server) }))
    .filter(({ outcome }) => outcome.hop !== 'selector')
    .sort((a, b) => progressOf(b.outcome) - progressOf(a.outcome));
}

function faultOf(network: Network, version: Version, path: Path): Fault | undefined {
  const { client } = path;
  const isInManifests = version.ids.has(idOf(serviceNamedBy(path)));
  const route = routeOf(network.state, path);
  // Report a missing Service only if the client is a gateway, since a workload may use another release's Service. Skip
  // a Service that is in the manifests: it is missing only because the API refused it.
  if (route === 'missing-service')
    return client.type === 'gateway' && !isInManifests ? inDoubt(deadEndFault(path, route, false)) : undefined;
  if (!isInManifests) return undefined;
  const cutOff = certainBlockade(network, version, path);
  if (cutOff !== undefined) return cutOff;
  if (route === 'missing-port') {
    const isIngress = client.type === 'gateway' && client.object.kind === 'Ingress';
    return inDoubt(deadEndFault(path, route, false), !isIngress);
  }
  if (isOpaque(route.service)) return undefined;
  const replies = repliesTo(network, version, route);
  return policyFaultOf(network, version, route, replies) ?? serviceFaultOf(network, version, route, replies);
}

/**
 * Finds a NetworkPolicy that blocks a workload from a Service on every port, whatever the cluster's labels and
 * addresses.
 */
function certainBlockade(network: Network, version: Version, path: Path): Fault | undefined {
  if (path.client.type !== 'workload' || path.client.isOwn) return undefined;
  const route = routeOf(network.state, { ...path, port: undefined });
  if (typeof route === 'string') return undefined;
  const [best] = repliesTo({ ...network, mayMatch: () => true, mayHoldPods: () => true }, version, route);
  return best?.outcome.hop === 'policy' ? refusalFault(route, best.outcome, podsText(best.server.workload)) : undefined;
}

function policyFaultOf(network: Network, version: Version, route: Route, replies: readonly Reply[]): Fault | undefined {
  const blockedIn = (all: readonly Reply[], proviso: string): Fault | undefined => {
    const { server, outcome } = all.find((each) => each.outcome.hop === 'policy') ?? {};
    if (server === undefined || outcome?.hop !== 'policy') return undefined;
    const fault = refusalFault(route, outcome, podsText(server.workload));
    return inDoubt({ ...fault, text: fault.text + proviso });
  };
  const blocked = blockedIn(replies, '');
  // A chart that brings its own ingress controller may run it in the same namespace, so skip the cross-namespace test.
  if (blocked || route.path.client.type !== 'gateway' || ofKind(version.objects, 'IngressClass').length > 0)
    return blocked;
  const fromElsewhere = repliesTo({ ...network, mayShareNamespace: false }, version, route);
  return blockedIn(fromElsewhere, ', unless it comes from a pod in the same namespace');
}

/**
 * Finds mistakes in the Service itself. They affect all clients alike, so they are reported only for the `unknown`
 * client that is assumed for every Service.
 */
function serviceFaultOf(
  network: Network,
  version: Version,
  route: Route,
  replies: readonly Reply[],
): Fault | undefined {
  const { service, path } = route;
  if (path.client.type !== 'unknown') return undefined;
  const [best] = replies;
  if (best === undefined) return selectorFault(network, version, service);
  if (best.outcome.hop !== 'answer') {
    const fault = refusalFault(route, best.outcome, podsText(best.server.workload));
    // Only a missing named port can be a certain fault. A program may listen on a port number that its pod doesn't
    // declare, but a port name must be declared.
    const [anyPort] = repliesTo(network, version, { ...route, ports: service.spec.ports ?? [] });
    const isUseless = anyPort?.outcome.hop === 'port-name' || anyPort?.outcome.hop === 'port-closed';
    const isFirstPort = route.ports[0] === service.spec.ports?.[0];
    return inDoubt(fault, !(best.outcome.hop === 'port-name' && isFirstPort && isUseless));
  }
  const stray = replies.find((reply) => isStray(reply, replies));
  if (stray !== undefined) {
    const { workload } = stray.server;
    const text = `also sends requests for its port ${path.port} to ${podsText(workload)}, which don't declare it`;
    return inDoubt(serviceFault('stray-pods', service, ['spec', 'selector'], text, idOf(workload)));
  }
  const isOnEveryNode = replies.some(({ server }) => server.workload.kind === 'DaemonSet');
  if (service.spec.internalTrafficPolicy !== 'Local' || isOnEveryNode) return undefined;
  const text = `answers only clients on the nodes of ${podsText(best.server.workload)}`;
  return inDoubt(serviceFault('node-local', service, ['spec', 'internalTrafficPolicy'], text));
}

/**
 * Whether the Service seems to select this pod by accident. Either the pod doesn't listen on the target port, or it
 * declares neither ports nor a readiness probe while other selected pods do declare ports.
 */
function isStray({ server, outcome }: Reply, all: readonly Reply[]): boolean {
  if (outcome.hop !== 'answer') return outcome.hop === 'port-closed';
  const isProbed = server.pod.spec.containers.some(({ readinessProbe }) => readinessProbe !== undefined);
  return outcome.evidence === 'assumed' && !isProbed && all.some((each) => servedPorts(each.server.pod).length > 0);
}

/** Labels that a StatefulSet's pods get at run time, such as their name or their role. */
const runTimeLabel = /role|pod-(name|index)|active|leader|primary|master/;

function selectorFault({ state }: Network, { objects, templates }: Version, service: Service): Fault | undefined {
  const { selector = {} } = service.spec;
  const namespace = namespaceOf(service);
  if (podsMatching(state, namespace, { matchLabels: selector }).length > 0) return undefined;
  const keys = Object.keys(selector);
  const neighbours = templates.filter(({ workload }) => namespaceOf(workload) === namespace);
  const lasting = neighbours.filter(({ workload }) => rollingKinds.includes(workload.kind));
  const mayBeLabelled =
    lasting.some(({ workload }) => workload.kind === 'StatefulSet') && keys.some((key) => runTimeLabel.test(key));
  // The selector may be meant for pods that an operator creates, whose labels don't appear in the manifests.
  const mayBeOperated =
    ofKind(objects, 'CustomResourceDefinition').length > 0 &&
    keys.some((key) => neighbours.every(({ pod }) => !pod.metadata.labels?.[key]));
  if (lasting.length === 0 || mayBeLabelled || mayBeOperated || objects.some(asksForPods)) return undefined;
  const services = ofKind<Service>(objects, 'Service').filter((each) => namespaceOf(each) === namespace);
  const meant = lasting.find(
    ({ pod }) => !services.some(({ spec }) => matchesLabels(spec?.selector, pod.metadata.labels)),
  );
  const text = meant
    ? `selects no pod, and no Service selects those of ${titleOf(meant.workload)}`
    : 'selects no pod of the manifests';
  return inDoubt(serviceFault('selector', service, ['spec', 'selector'], text), meant === undefined);
}

function dnsFaults({ state }: Network, { templates, ids }: Version, paths: readonly Path[]): Fault[] {
  const namesService = new Set(
    paths.flatMap((path) => {
      const { client } = path;
      return client.type === 'workload' && !client.isOwn && ids.has(idOf(serviceNamedBy(path))) ? client.object : [];
    }),
  );
  return templates.flatMap(({ workload, pod }) => {
    const blockade = dnsBlockadeOf(state, pod);
    if (blockade === undefined) return [];
    const client = { type: 'gateway', object: workload, field: [] } as const;
    const fault = policyFault('dns-policy', blockade, client, "the cluster's DNS, on UDP port 53", idOf(workload));
    return inDoubt(fault, !namesService.has(workload));
  });
}
