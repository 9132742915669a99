// Keeps the NetworkPolicies of closed namespaces: one for all pods, one for each Service that publishes ports, and one
// for each shared network. They are a layer of their own, so the namespace's other policies can narrow them, but not widen them.

import { sameContent } from '../../../../cluster/canonical.ts';
import { objectKey, splitKey } from '../../../../cluster/ids.ts';
import type { ObjectKey } from '../../../../cluster/ids.ts';
import { textsAt } from '../../../../cluster/objects/fields.ts';
import { boundaryLabel, boundaryOf, networkPolicies } from '../../../../cluster/objects/kinds/network-policy.ts';
import type { NetworkPolicy, PolicyPeer } from '../../../../cluster/objects/kinds/network-policy.ts';
import { boundaryPeers } from '../../../../cluster/objects/network/boundary-peers.ts';
import {
  admittedBy,
  closingPolicyName,
  everyNamespace,
  isClosed,
  isClosedBothWays,
  isClosingPolicy,
  notClosed,
  publishingPolicyName,
  reachesAll,
  reachesAllLabel,
  sharingPolicyName,
} from '../../../../cluster/objects/network/closed-namespace.ts';
import { networkConfigKey } from '../../../../cluster/objects/network/network-config.ts';
import { membersOf, networkLabel } from '../../../../cluster/objects/network/shared-networks.ts';
import { createOp, deleteOp, newborn, resources, updateOp } from '../../../../cluster/objects/objects.ts';
import type { KubeObject, Service, ServicePort } from '../../../../cluster/objects/types.ts';
import { closedNamespaces, namespacesOpenTo } from '../../../../cluster/state/network/closed-namespaces.ts';
import { podRangeTextsOf } from '../../../../cluster/state/network/network-settings.ts';
import { namespaceNamed } from '../../../../cluster/state/projects/previews.ts';
import { get, list } from '../../../../cluster/state/query.ts';
import type { State } from '../../../../cluster/state/state.ts';
import type { Change, Op } from '../../../../cluster/state/types.ts';
import { nothing } from '../controller.ts';
import type { ControllerDefinition, ReconcileContext, Reconciliation } from '../controller.ts';
import { lastPortOf } from '../../../../cluster/objects/network/port-ranges.ts';
import { portName } from '../../../../cluster/objects/network/node-ports.ts';

type PolicySpec = NonNullable<NetworkPolicy['spec']>;

/** Each key is that of a policy, which may not exist yet. */
export const closedNamespacesController: ControllerDefinition = {
  name: 'closed-namespaces',
  component: 'closed-namespaces-controller',
  keysOf,
  *allKeys(state) {
    for (const { metadata } of list(state, resources.namespaces)) yield* ['', ...keysIn(state, metadata.name)];
  },
  startsIdle: (state) => closedNamespaces(state).length === 0 && list(state, networkPolicies).length === 0,
  reconcile,
};

const policyKey = (namespace: string, name = closingPolicyName): ObjectKey =>
  objectKey(networkPolicies, namespace, name);

function keysOf(state: State, change: Change): readonly string[] {
  const { resource, namespace, name } = splitKey(change.key);
  if (resource === resources.namespaces) return keysOfNamespace(state, change);
  if (resource === networkPolicies) return isClosingPolicy(change.object) ? [change.key] : [];
  if (change.key === networkConfigKey) return closedNamespaces(state).map((each) => policyKey(each));
  if (resource !== resources.services || !isClosed(namespaceNamed(state, namespace))) return [];
  return [policyKey(namespace, publishingPolicyName(name))];
}

/** A namespace's list also decides where the pods of the listed namespaces may connect. */
function keysOfNamespace(state: State, { type, object, previous }: Change): readonly string[] {
  const after = type === 'DELETED' ? null : object;
  const before = type === 'DELETED' ? object : (previous ?? null);
  if (sameContent(termsOf(before), termsOf(after))) return [];
  const listed = [...admittedBy(before), ...admittedBy(after)];
  const guests = listed.includes(everyNamespace) ? closedNamespaces(state) : listed;
  return [...keysIn(state, object.metadata.name), ...guests.map((guest) => policyKey(guest))];
}

/** All that the policies take from a Namespace. */
const termsOf = (namespace: KubeObject | null): unknown => [
  isClosed(namespace),
  isClosedBothWays(namespace),
  reachesAll(namespace),
  admittedBy(namespace),
  membersOf(namespace),
];

/** The keys of the policies that the namespace has or may need. */
function keysIn(state: State, namespace: string): string[] {
  const stored = list(state, networkPolicies, namespace).filter(isClosingPolicy);
  const names = stored.map(({ metadata }) => metadata.name);
  const home = namespaceNamed(state, namespace);
  if (isClosed(home)) {
    names.push(...membersOf(home).map(({ network }) => sharingPolicyName(network)));
    const services = list(state, resources.services, namespace);
    names.push(...services.map(({ metadata }) => publishingPolicyName(metadata.name)), closingPolicyName);
  }
  return [...new Set(names)].map((name) => policyKey(namespace, name));
}

function reconcile(state: State, key: string, context: ReconcileContext): Reconciliation {
  const { namespace, name } = splitKey(key as ObjectKey);
  const home = namespaceNamed(state, namespace);
  if (home === null || home.metadata.deletionTimestamp !== undefined) return nothing;
  const spec = isClosed(home) ? wantedSpec(state, home, name) : null;
  const op = changeTo(spec, get<NetworkPolicy>(state, policyKey(namespace, name)), { namespace, name }, context);
  return op === null ? nothing : { steps: [{ ops: [op] }] };
}

function changeTo(
  spec: PolicySpec | null,
  stored: NetworkPolicy | null,
  place: { readonly namespace: string; readonly name: string },
  { newUid, nowWallMs }: ReconcileContext,
): Op | null {
  const isInLayer = stored !== null && boundaryOf(stored) === 'namespace';
  if (spec === null) return isInLayer ? deleteOp(networkPolicies, stored) : null;
  const labels = { ...stored?.metadata.labels, [boundaryLabel]: 'namespace' };
  if (stored === null) {
    const metadata = { ...place, labels, generation: 1 };
    const policy = { apiVersion: 'networking.k8s.io/v1', kind: 'NetworkPolicy', metadata, spec };
    return createOp(networkPolicies, newborn(policy, { uid: newUid(), nowWallMs }));
  }
  if (isInLayer && sameContent(stored.spec, spec)) return null;
  const metadata = { ...stored.metadata, labels, generation: (stored.metadata.generation ?? 0) + 1 };
  const next: NetworkPolicy = { ...stored, metadata, spec };
  return updateOp(networkPolicies, stored, next);
}

function wantedSpec(state: State, home: KubeObject, policy: string): PolicySpec | null {
  if (policy === closingPolicyName) return closingSpec(state, home);
  if (policy.startsWith(sharingPolicyName(''))) return sharingSpec(home, policy);
  const prefix = publishingPolicyName('');
  if (!policy.startsWith(prefix)) return null;
  const service = get<Service>(state, objectKey(resources.services, home.metadata.name, policy.slice(prefix.length)));
  return service === null ? null : publishingSpec(service);
}

function closingSpec(state: State, home: KubeObject): PolicySpec {
  const { inside, outside } = boundaryPeers(podRangeTextsOf(state));
  const monitors = { namespaceSelector: { matchLabels: { [reachesAllLabel]: 'true' } } };
  const ingress = [{ from: [...inside, ...outside, monitors, ...podsOf(admittedBy(home))] }];
  if (!isClosedBothWays(home)) return { podSelector: {}, policyTypes: ['Ingress'], ingress };
  const hosts = podsOf(reachesAll(home) ? [everyNamespace] : namespacesOpenTo(state, home.metadata.name));
  return {
    podSelector: {},
    policyTypes: ['Ingress', 'Egress'],
    ingress,
    // No pod can be reached over IPv6.
    egress: [{ to: [...inside, ...outside, { ipBlock: { cidr: '::/0' } }, ...hosts] }],
  };
}

/** No deployment widens what an administrator has closed. */
function sharingSpec(home: KubeObject, policy: string): PolicySpec | null {
  const members = membersOf(home).filter(({ network }) => sharingPolicyName(network) === policy);
  const [first] = members;
  if (first === undefined || isClosedBothWays(home)) return null;
  // Two copies of one file both define the network, and stay apart.
  const roles = first.isExternal ? ['defined', 'external'] : ['external'];
  const onNetwork = { key: networkLabel(first.network), operator: 'In', values: roles } as const;
  const matchLabels = { 'app.kubernetes.io/managed-by': 'shoal-deploy' };
  const services = members.map(({ service }) => service);
  return {
    podSelector: {
      matchLabels,
      matchExpressions: [{ key: 'app.kubernetes.io/name', operator: 'In', values: services }],
    },
    policyTypes: ['Ingress'],
    ingress: [
      {
        from: [
          { namespaceSelector: { matchExpressions: [onNetwork] } },
          { namespaceSelector: { matchExpressions: [notClosed] }, podSelector: { matchLabels } },
        ],
      },
    ],
  };
}

function podsOf(namespaces: readonly string[]): PolicyPeer[] {
  if (namespaces.length === 0) return [];
  if (namespaces.includes(everyNamespace)) return [{ namespaceSelector: {} }];
  const expression = { key: 'kubernetes.io/metadata.name', operator: 'In', values: namespaces } as const;
  return [{ namespaceSelector: { matchExpressions: [expression] } }];
}

/** A published port is open to every source, because a node may forward a client from an address in the pod range. */
function publishingSpec(service: Service): PolicySpec | null {
  const { type, selector = {}, ports = [] } = service.spec;
  const isPublished = type === 'NodePort' || type === 'LoadBalancer' || textsAt(service, 'spec.externalIPs').length > 0;
  if (!isPublished || ports.length === 0 || Object.keys(selector).length === 0) return null;
  function targetOf({ port, targetPort = port, protocol = 'TCP' }: ServicePort) {
    const endPort = lastPortOf(service, portName(port, protocol));
    return endPort === undefined ? { port: targetPort, protocol } : { port, endPort, protocol };
  }
  return {
    podSelector: { matchLabels: selector },
    policyTypes: ['Ingress'],
    ingress: [{ ports: ports.map(targetOf) }],
  };
}
