// What every worker gets alike: what routes, Services, DNS and NetworkPolicies need to know about the whole cluster.
// Objects come in slim forms without a resourceVersion, so that most changes to them reach no worker.

import { sameContent } from '../canonical.ts';
import { splitKey } from '../ids.ts';
import type { ObjectKey, ResourceName } from '../ids.ts';
import { memoize } from '../memoize.ts';
import { networkPolicies } from '../objects/kinds/network-policy.ts';
import type { NetworkPolicy, PolicyPeer } from '../objects/kinds/network-policy.ts';
import { keyOf, resources } from '../objects/objects.ts';
import { pathCondition } from '../objects/network/path-report.ts';
import { containersOf } from '../objects/kinds/pod-containers.ts';
import { isEnded } from '../objects/kinds/pod-state.ts';
import { storageNodes } from '../objects/records/volumes/replicated-volume.ts';
import { matchesSelector } from '../objects/selector.ts';
import type { EndpointSlice, KubeObject, Node, ObjectMeta, Pod } from '../objects/types.ts';
import { addressRecordKey } from '../state/network/pod-addresses.ts';
import { list } from '../state/query.ts';
import type { State } from '../state/state.ts';
import { addressRecordOf } from './address-records.ts';
import { rethrow } from './failed.ts';
import type { Failed } from './failed.ts';
import type { Line } from './lines.ts';

type Slim = (object: never) => KubeObject;

const slimForms = new Map<ResourceName, Slim>([
  [resources.namespaces, metadataOnly],
  [resources.nodes, memoize(slimNode)],
  [resources.services, withSlimMetadata],
  [resources.endpointSlices, memoize(slimSlice)],
  [networkPolicies, withSlimMetadata],
  // Only those that a policy names as peers.
  [resources.pods, slimPod],
  // They tell a worker that replicated volumes are in use, so that it reports its own space.
  [storageNodes, metadataOnly],
]);

export const sharedResources: readonly ResourceName[] = [...slimForms.keys()];

/** Returns the form in which workers get an object of that state, or null if they don't. */
export function sharedViewOf(
  state: State,
  failed: Failed = rethrow,
): (key: ObjectKey, object: KubeObject | null) => KubeObject | null {
  const isPeer = policyPeersOf(state, failed);
  return (key, object) => {
    const { resource } = splitKey(key),
      slim = slimForms.get(resource);
    if (object === null || slim === undefined) return null;
    try {
      return resource === resources.pods && !isPeer(object as Pod) ? null : slim(object as never);
    } catch (error) {
      failed(key, error);
      return null;
    }
  };
}

/** Workers ask for different stretches of changes, which hold mostly the same objects and patches. */
const textOf = memoize((value: object): string => JSON.stringify(value));

export function sharedLineText(line: Line): string {
  const [key, object, patch] = line;
  if (patch !== undefined) return `[${JSON.stringify(key)},"patched",${textOf(patch)}]`;
  return typeof object === 'object' && object?.kind === 'Node'
    ? `[${JSON.stringify(key)},${textOf(object)}]`
    : JSON.stringify(line);
}

/** `state` must not move on while the lines are read. */
export function* sharedLines(state: State, failed: Failed = rethrow): Generator<Line, void, void> {
  const view = sharedViewOf(state, failed);
  for (const resource of sharedResources) {
    if (resource === resources.pods && state.objects.count(networkPolicies) === 0) continue;
    for (const object of list(state, resource)) {
      const key = keyOf(resource, object),
        slim = view(key, object);
      if (slim !== null) yield [key, slim];
    }
  }
  for (const { metadata } of list(state, resources.nodes)) {
    const record = addressRecordOf(state, metadata.name, failed);
    if (record !== null) yield [addressRecordKey(metadata.name), record];
  }
}

function slimMetadata({ name, namespace, uid, labels, creationTimestamp }: ObjectMeta): ObjectMeta {
  return {
    name,
    ...(namespace !== undefined && { namespace }),
    uid,
    resourceVersion: '',
    creationTimestamp,
    ...(labels && { labels }),
  };
}

function metadataOnly({ apiVersion, kind, metadata }: KubeObject): KubeObject {
  return { apiVersion, kind, metadata: slimMetadata(metadata) };
}

function withSlimMetadata<T extends KubeObject>(object: T): T {
  const { annotations = {}, deletionTimestamp } = object.metadata;
  const kept = picked(annotations, (name) => name !== 'kubectl.kubernetes.io/last-applied-configuration');
  return {
    ...object,
    metadata: {
      ...slimMetadata(object.metadata),
      annotations: kept,
      ...(deletionTimestamp !== undefined && { deletionTimestamp }),
    },
  };
}

function slimSlice(slice: EndpointSlice): EndpointSlice {
  return {
    ...slice,
    metadata: slimMetadata(slice.metadata),
    endpoints: (slice.endpoints ?? []).map(({ targetRef: _, ...endpoint }) => endpoint),
  };
}

function slimNode({ apiVersion, kind, metadata, spec, status }: Node): Node {
  const isOurs = (name: string): boolean => name.startsWith('shoal.dev/');
  const labels = picked(metadata.labels ?? {}, (name) => isOurs(name) || name.startsWith('topology.kubernetes.io/'));
  const conditions = (status?.conditions ?? []).flatMap(({ type, status: value, reason = '', message = '' }) =>
    type === pathCondition ? { type, status: value, reason, message } : type === 'Ready' ? { type, status: value } : [],
  );
  return {
    apiVersion,
    kind,
    metadata: { ...slimMetadata(metadata), labels, annotations: picked(metadata.annotations ?? {}, isOurs) },
    spec: spec?.podCIDR === undefined ? {} : { podCIDR: spec.podCIDR },
    status: {
      addresses: (status?.addresses ?? []).filter(({ type }) => type === 'InternalIP'),
      conditions,
      nodeInfo: picked(status?.nodeInfo ?? {}, (name) => name === 'containerRuntimeVersion' || name === 'architecture'),
      ...(status?.daemonEndpoints && { daemonEndpoints: status.daemonEndpoints }),
    },
  };
}

/** It names no node, so no kubelet takes it for one of its own. */
function slimPod(pod: Pod): Pod {
  const ports = containersOf(pod)
    .flatMap((container) => container.ports ?? [])
    .filter(({ name }) => name !== undefined);
  return {
    ...metadataOnly(pod),
    spec: { containers: [{ name: '', image: '', ports }] },
    status: { podIP: pod.status?.podIP ?? '' },
  } as Pod;
}

const picked = (map: Readonly<Record<string, string>>, keeps: (name: string) => boolean): Record<string, string> =>
  Object.fromEntries(Object.entries(map).filter(([name]) => keeps(name)));

interface PeerSelector {
  readonly namespace: string;
  readonly peer: Pick<PolicyPeer, 'namespaceSelector' | 'podSelector'>;
}

/** An egress rule with a named port resolves it on every pod that it may reach, even if it selects by address. */
const selectorsOf = memoize((policies: readonly NetworkPolicy[]): readonly PeerSelector[] =>
  policies.flatMap(({ metadata, spec }) => {
    const namespace = metadata.namespace ?? '',
      { ingress = [], egress = [] } = spec ?? {};
    const peers = [...ingress, ...egress]
      .flatMap((rule) => rule.from ?? rule.to ?? [])
      .filter(({ ipBlock }) => ipBlock === undefined);
    const namesPortsAnywhere = egress.some(
      ({ to = [], ports = [] }) =>
        ports.some(({ port }) => typeof port === 'string') &&
        (to.length === 0 || to.some(({ ipBlock }) => ipBlock !== undefined)),
    );
    return [...peers, ...(namesPortsAnywhere ? [{ namespaceSelector: {} }] : [])].map((peer) => ({ namespace, peer }));
  }),
);

/** A policy that can't be read names no peers, so on workers it admits no pods. */
function readableSelectors(policies: readonly NetworkPolicy[], failed: Failed): readonly PeerSelector[] {
  try {
    return selectorsOf(policies);
  } catch (error) {
    const [only] = policies;
    if (only === undefined || policies.length > 1)
      return policies.flatMap((policy) => readableSelectors([policy], failed));
    failed(keyOf(networkPolicies, only), error);
    return [];
  }
}

/** Every closed namespace selects the same few namespaces, so those selectors are kept once. */
const indexedSelectors = memoize((selectors: readonly PeerSelector[]) => {
  const local = selectors.filter(({ peer }) => peer.namespaceSelector === undefined);
  const wide = selectors.filter(({ peer }) => peer.namespaceSelector !== undefined);
  return {
    local: Map.groupBy(local, ({ namespace }) => namespace),
    wide: [...new Map(wide.map((each) => [JSON.stringify(each.peer), each])).values()],
  };
});

/** Returns a function that gives the selectors of peers that apply to a namespace's pods. */
function selectorsByNamespace(state: State, failed: Failed): (namespace: string) => readonly PeerSelector[] {
  const selectors = readableSelectors(list<NetworkPolicy>(state, networkPolicies), failed);
  const { objects } = state;
  const known = new Map<string, readonly PeerSelector[]>();
  function selectorsIn(name: string): readonly PeerSelector[] {
    const labels = objects.get(keyOf(resources.namespaces, { metadata: { name } }))?.metadata.labels;
    const { local, wide } = indexedSelectors(selectors);
    return [...(local.get(name) ?? []), ...wide.filter(({ peer }) => matchesSelector(peer.namespaceSelector, labels))];
  }
  return (namespace) => {
    if (selectors.length === 0) return selectors;
    const found = known.get(namespace) ?? selectorsIn(namespace);
    known.set(namespace, found);
    return found;
  };
}

function policyPeersOf(state: State, failed: Failed): (pod: Pod) => boolean {
  const selectorsIn = selectorsByNamespace(state, failed);
  return (pod) => {
    if (!pod.status?.podIP || pod.spec.hostNetwork === true || isEnded(pod)) return false;
    const { namespace = '', labels } = pod.metadata;
    return selectorsIn(namespace).some(({ peer }) => matchesSelector(peer.podSelector ?? {}, labels));
  };
}

/** The pods that may be a policy's peers in only one of two states, although they haven't changed. */
export function podsSelectedAnew(before: State, after: State, failed: Failed = rethrow): readonly Pod[] {
  const finders = [before, after].map((state) => selectorsByNamespace(state, failed));
  function isSelectedAlike(namespace: string): boolean {
    try {
      const [old, now] = finders.map((selectorsIn) => selectorsIn(namespace).map(({ peer }) => peer.podSelector));
      return sameContent(old, now);
    } catch {
      // The view meets the same error, and reports it for each pod.
      return false;
    }
  }
  return list(after, resources.namespaces)
    .filter(({ metadata }) => !isSelectedAlike(metadata.name))
    .flatMap(({ metadata }) => list<Pod>(after, resources.pods, metadata.name));
}
