// The EndpointSlice controller: for every Service with a selector, the addresses of its pods and whether they
// may get connections. Source: Kubernetes, "EndpointSlices", and pkg/controller/endpointslice.
//
// Pods whose named ports resolve differently go into different slices. An endpoint stays in the slice it is
// in, so that one pod's change rewrites one slice. What always holds: an endpoint is in one slice of its
// ports at most, a slice has at most `endpointsPerSliceMax`, and a Service that has no endpoint keeps one
// empty slice.

import { isReady } from '../../../../cluster/objects/conditions.ts';
import { isIpv4 } from '../../../../cluster/objects/values/ipv4.ts';
import { zoneLabel } from '../../../../cluster/objects/network/node-network.ts';
import { namedPort } from '../../../../cluster/objects/kinds/served-ports.ts';
import {
  createOp, deleteOp, headlessLabel, keyOf, newborn, resources, serviceNameLabel, updateOp,
} from '../../../../cluster/objects/objects.ts';
import { ownerReference } from '../../../../cluster/objects/objects.ts';
import type { Endpoint, EndpointSlice, KubeObject, Pod, Service } from '../../../../cluster/objects/types.ts';
import { objectKey, splitKey } from '../../../../cluster/ids.ts';
import type { ObjectKey } from '../../../../cluster/ids.ts';
import { limits } from '../../../../cluster/limits.ts';
import { keepsEndpointForTraefik } from '../../../../cluster/state/ingress/ingress-backends.ts';
import { podsMatching, refreshPodLabels } from '../../../../cluster/state/pods-by-label.ts';
import { isStoppedWithService } from '../../../../cluster/state/projects/handovers.ts';
import { get, list, podsOnNode } from '../../../../cluster/state/query.ts';
import { slicesNaming } from '../../../../cluster/state/network/service-slices.ts';
import type { State } from '../../../../cluster/state/state.ts';
import type { Change, Op } from '../../../../cluster/state/types.ts';
import { canonicalText, sameContent } from '../../../../cluster/canonical.ts';
import { nothing } from '../controller.ts';
import type { ControllerDefinition, ReconcileContext, Reconciliation } from '../controller.ts';
import { isEnded, isTerminating } from '../../../../cluster/objects/kinds/pod-state.ts';
import { servicesSelecting } from '../../../../cluster/state/selecting.ts';
import { leaseTermsOf } from '../../../../cluster/state/nodes/fencing.ts';

const managedByLabel = 'endpointslice.kubernetes.io/managed-by';
const managedBy = 'endpointslice-controller.k8s.io';
const ownLabels: readonly string[] = [serviceNameLabel, managedByLabel, headlessLabel];

type SlicePorts = NonNullable<EndpointSlice['ports']>;

export const endpointSliceController: ControllerDefinition = {
  name: 'endpointslice',
  component: 'endpoint-slice-controller',
  keysOf: servicesOf,
  allKeys: (state) =>
    list<Service>(state, resources.services).map((service) => keyOf(resources.services, service)),
  reconcile: reconcileSlices,
};

export function reconcileSlices(state: State, key: string, context: ReconcileContext): Reconciliation {
  const service = get<Service>(state, key as ObjectKey);
  // Without a selector the slices are somebody else's; a deleted Service's are collected by their owner.
  if (service === null || !isSelecting(service) || isTerminatingService(service)) return nothing;
  const namespace = service.metadata.namespace ?? '';
  const pods = podsMatching(state, namespace, { matchLabels: service.spec.selector ?? {} }).filter(isEndpoint);
  const slices = slicesNaming(state, namespace, service.metadata.name)
    .filter(({ metadata }) => metadata.labels?.[managedByLabel] === managedBy && metadata.deletionTimestamp === undefined);
  const ops = planSlices(service, groupByPorts(state, service, pods), slices, context);
  // A fenced failover is over only once its Service leads to the new pod.
  const isPaced = pods.length > 0 && pods.every((pod) => leaseTermsOf(state, pod) === null);
  const canWait = isPaced && pods.some(isReady) && ops.every((op) => keepsTraffic(state, op));
  return { steps: ops.length === 0 ? [] : [{ ops }], isPaced, canWait };
}

/** Whether the write concerns only endpoints that get no connections, before it and after. */
function keepsTraffic(state: State, op: Op): boolean {
  if (op.op !== 'update') return false;
  const inUse = (slice: EndpointSlice | null): unknown =>
    [slice?.metadata.labels, slice?.endpoints?.filter(({ conditions }) => conditions?.ready !== false || conditions.serving !== false)];
  return sameContent(inUse(get<EndpointSlice>(state, op.key)), inUse(op.object as EndpointSlice));
}

function isSelecting({ spec }: Service): boolean {
  return spec.type !== 'ExternalName' && Object.keys(spec.selector ?? {}).length > 0;
}

const isTerminatingService = (service: Service): boolean => service.metadata.deletionTimestamp !== undefined;

function servicesOf(state: State, { key, object, previous }: Change): readonly string[] {
  const { resource, namespace } = splitKey(key);
  if (resource === resources.services) return [key];
  if (resource === resources.endpointSlices) {
    const name = object.metadata.labels?.[serviceNameLabel];
    return name === undefined ? [] : [objectKey(resources.services, namespace, name)];
  }
  if (resource === resources.nodes && previous !== null) {
    const moved = object.metadata.labels?.[zoneLabel] !== previous.metadata.labels?.[zoneLabel];
    return moved ? keysSelecting(state, podsOnNode(state, object.metadata.name)) : [];
  }
  if (resource !== resources.pods) return [];
  refreshPodLabels(state);
  if (!isEndpoint(object as Pod) && (previous === null || !isEndpoint(previous as Pod))) return [];
  return keysSelecting(state, previous === null ? [object] : [object, previous]);
}

function keysSelecting(state: State, pods: readonly KubeObject[]): readonly string[] {
  const services = new Set(pods.flatMap((pod) => servicesSelecting(state, pod)));
  return [...services].map((service) => keyOf(resources.services, service)).sort();
}

// ── what the endpoints are ───────────────────────────────────────────────────────────────────────────────

/** It has an address and may still use it. */
function isEndpoint(pod: Pod): boolean {
  return !isEnded(pod) && isIpv4(pod.status?.podIP ?? '');
}

function endpointOf(state: State, service: Service, pod: Pod): Endpoint {
  // The rules keep a last pod for as long as it serves, which would make every stop wait for the whole drain.
  const serving = isReady(pod) && !isStoppedWithService(state, pod);
  const terminating = isTerminating(pod) && !keepsEndpointForTraefik(state, service, pod);
  const ready = service.spec.publishNotReadyAddresses === true || (serving && !terminating);
  const { hostname, nodeName, subdomain } = pod.spec as Pod['spec'] & { readonly subdomain?: string };
  const named = hostname !== undefined && hostname !== '' && subdomain === service.metadata.name;
  const zone = nodeName ? get(state, objectKey(resources.nodes, '', nodeName))?.metadata.labels?.[zoneLabel] : undefined;
  return {
    addresses: [pod.status?.podIP ?? ''],
    conditions: { ready, serving, terminating },
    ...(named ? { hostname } : {}),
    ...(nodeName === undefined ? {} : { nodeName }),
    ...(zone === undefined ? {} : { zone }),
    targetRef: {
      kind: 'Pod', namespace: pod.metadata.namespace ?? '', name: pod.metadata.name, uid: pod.metadata.uid,
    },
  };
}

function portsOf(service: Service, pod: Pod): SlicePorts {
  return (service.spec.ports ?? []).flatMap(({ name, protocol = 'TCP', port, targetPort, appProtocol }) => {
    const target = targetOf(pod, targetPort ?? port, protocol);
    if (target === null) return [];
    return [
      { name: name ?? '', port: target, protocol, ...(appProtocol === undefined ? {} : { appProtocol }) },
    ];
  });
}

/**
 * A number is itself; a name is looked up among the pod's container ports. 0 and '' mean the Service's own.
 */
export function targetOf(pod: Pod, target: number | string, protocol: string): number | null {
  if (typeof target === 'number') return target;
  if (/^[0-9]+$/.test(target)) return Number(target);
  return namedPort(pod, target, protocol);
}

interface Group { readonly ports: SlicePorts; readonly endpoints: readonly Endpoint[] }

/** `pods` are sorted by name. */
function groupByPorts(state: State, service: Service, pods: readonly Pod[]): ReadonlyMap<string, Group> {
  const groups = new Map<string, { ports: SlicePorts; endpoints: Endpoint[] }>();
  let ports: SlicePorts = [], text = '[]', previous: Pod | undefined;
  for (const pod of pods) {
    // The pods of one workload are neighbours, and the state stores their containers once.
    if (pod.spec.containers !== previous?.spec.containers || pod.spec.initContainers !== previous.spec.initContainers) {
      ports = portsOf(service, pod);
      text = canonicalText(ports);
    }
    previous = pod;
    const group = groups.get(text) ?? { ports, endpoints: [] };
    groups.set(text, group);
    group.endpoints.push(endpointOf(state, service, pod));
  }
  if (groups.size === 0) groups.set('[]', { ports: [], endpoints: [] });
  return groups;
}

// ── how they are laid out ────────────────────────────────────────────────────────────────────────────────

const identity = (endpoint: Endpoint): string =>
  `${endpoint.targetRef?.uid ?? ''} ${endpoint.addresses[0] ?? ''}`;

function planSlices(
  service: Service,
  groups: ReadonlyMap<string, Group>,
  slices: readonly EndpointSlice[],
  context: ReconcileContext,
): readonly Op[] {
  const ops: Op[] = [];
  const metadata = labelsOf(service);
  for (const [text, { ports, endpoints }] of groups) {
    const wanted = new Map(endpoints.map((endpoint) => [identity(endpoint), endpoint]));
    const mine = slices.filter((slice) => canonicalText(slice.ports ?? []) === text);
    const layout = mine.map((slice) => ({ slice, endpoints: keep(slice, wanted) }));
    const rest = [...wanted.values()];
    for (const { endpoints: some } of layout) {
      some.push(...rest.splice(0, limits.endpointsPerSliceMax - some.length));
    }
    while (rest.length > 0 || (mine.length === 0 && endpoints.length === 0 && ops.length === 0)) {
      const some = rest.splice(0, limits.endpointsPerSliceMax);
      ops.push(createOp(resources.endpointSlices, newSlice(service, ports, some, metadata, context)));
    }
    for (const { slice, endpoints: some } of layout) {
      const spare = some.length === 0 && (endpoints.length > 0 || slice !== mine[0]);
      if (spare) ops.push(deleteOp(resources.endpointSlices, slice));
      else ops.push(...changed(slice, some, metadata));
    }
  }
  for (const slice of slices) {
    if (!groups.has(canonicalText(slice.ports ?? []))) ops.push(deleteOp(resources.endpointSlices, slice));
  }
  return ops;
}

/** The slice's endpoints that are still wanted, as they are now, in their order; takes them off the list. */
function keep(slice: EndpointSlice, wanted: Map<string, Endpoint>): Endpoint[] {
  return (slice.endpoints ?? []).flatMap((old) => {
    const now = wanted.get(identity(old));
    wanted.delete(identity(old));
    return now === undefined ? [] : [now];
  });
}

function changed(
  slice: EndpointSlice,
  endpoints: readonly Endpoint[],
  labels: Readonly<Record<string, string>>,
): Op[] {
  const sameLabels = sameContent(slice.metadata.labels ?? {}, labels);
  if (sameLabels && sameContent(slice.endpoints, endpoints)) return [];
  const generation = (slice.metadata.generation ?? 1) + 1;
  return [
    updateOp(resources.endpointSlices, slice, {
      ...slice,
      metadata: { ...slice.metadata, labels, generation },
      endpoints,
    }),
  ];
}

function labelsOf(service: Service): Readonly<Record<string, string>> {
  const labels: Record<string, string> = {};
  for (const [key, value] of Object.entries(service.metadata.labels ?? {})) {
    if (!ownLabels.includes(key)) labels[key] = value;
  }
  const headless = service.spec.clusterIP === 'None' ? { [headlessLabel]: '' } : {};
  return { ...labels, ...headless, [serviceNameLabel]: service.metadata.name, [managedByLabel]: managedBy };
}

function newSlice(
  service: Service,
  ports: SlicePorts,
  endpoints: readonly Endpoint[],
  labels: Readonly<Record<string, string>>,
  context: ReconcileContext,
): EndpointSlice {
  const generateName = `${service.metadata.name}-`.slice(0, 58);
  return newborn(
    {
      apiVersion: 'discovery.k8s.io/v1',
      kind: 'EndpointSlice',
      addressType: 'IPv4' as const,
      metadata: {
        name: `${generateName}${context.suffix()}`,
        generateName,
        generation: 1,
        namespace: service.metadata.namespace ?? '',
        labels,
        ownerReferences: [ownerReference(service)],
      },
      endpoints,
      ports,
    },
    { uid: context.newUid(), nowWallMs: context.nowWallMs },
  );
}
