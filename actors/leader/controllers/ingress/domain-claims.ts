// Notes on each Namespace the domains that it has used first, so that they stay its own when an Ingress is deleted.

import { objectKey, splitKey } from '../../../../cluster/ids.ts';
import type { ObjectKey } from '../../../../cluster/ids.ts';
import { domainLimits } from '../../../../cluster/limits/domains.ts';
import { routeResources } from '../../../../cluster/objects/network/gateway.ts';
import { hostsOf, ingresses } from '../../../../cluster/objects/network/ingress.ts';
import { resources, updateOp } from '../../../../cluster/objects/objects.ts';
import {
  claimantsOf,
  claimsOf,
  domainOwners,
  domainsAnnotation,
} from '../../../../cluster/state/ingress/domain-owners.ts';
import { ingressesAndRoutes, ingressesNaming } from '../../../../cluster/state/ingress/ingress.ts';
import { changesGateways } from '../../../../cluster/state/ingress/gateway-routes.ts';
import { get } from '../../../../cluster/state/query.ts';
import type { State } from '../../../../cluster/state/state.ts';
import type { Change } from '../../../../cluster/state/types.ts';
import { nothing } from '../controller.ts';
import type { ControllerDefinition, Reconciliation } from '../controller.ts';

export const domainClaimsController: ControllerDefinition = {
  name: 'domain-claims',
  component: 'ingress-controller',
  isPaced: true,
  keysOf(state, change) {
    const { key, type, object, previous } = change;
    const { resource, namespace } = splitKey(key);
    if (resource === resources.namespaces) return rivalsIn(state, change);
    if (changesGateways(state, change)) return allKeys(state);
    if (resource !== ingresses && !routeResources.includes(resource)) return [];
    const isSame = type === 'MODIFIED' && object.metadata.generation === previous?.metadata.generation;
    return isSame ? [] : [namespaceKey(namespace)];
  },
  allKeys,
  startsIdle: (state) => ingressesAndRoutes(state).length === 0,
  reconcile,
};

const namespaceKey = (name = ''): string => objectKey(resources.namespaces, '', name);

/**
 * The namespaces that use or claim a domain which this one has gained or lost, itself included. A released domain
 * passes to one that shared it. Of two that claim a domain after an edit by hand, the newer namespace loses it.
 */
function rivalsIn(state: State, { type, object, previous }: Change): readonly string[] {
  const before = new Set(type === 'ADDED' ? [] : claimsOf(previous ?? object));
  const after = new Set(type === 'DELETED' ? [] : claimsOf(object));
  const changed = [...before, ...after].filter((host) => before.has(host) !== after.has(host));
  const names = changed.flatMap((host) => [
    ...ingressesNaming(state, host).map(({ metadata }) => metadata.namespace),
    ...claimantsOf(state, host).map(({ metadata }) => metadata.name),
  ]);
  return [...new Set(names)].map(namespaceKey);
}

function allKeys(state: State): readonly string[] {
  return [...new Set(ingressesAndRoutes(state).map(({ metadata }) => namespaceKey(metadata.namespace)))];
}

function reconcile(state: State, key: string): Reconciliation {
  const namespace = get(state, key as ObjectKey);
  if (namespace === null || namespace.metadata.deletionTimestamp !== undefined) return nothing;
  const { metadata } = namespace;
  const owners = domainOwners(state);
  const hosts = new Set([...claimsOf(namespace), ...ingressesAndRoutes(state, metadata.name).flatMap(hostsOf)]);
  const domains = [...hosts]
    .filter((host) => owners.get(host) === metadata.name)
    .sort()
    .join();
  if (domains === claimsOf(namespace).join() || domains.length > domainLimits.claimsCharsMax) return nothing;
  const annotations = { ...metadata.annotations, [domainsAnnotation]: domains };
  const next = { ...namespace, metadata: { ...metadata, annotations } };
  return { steps: [{ ops: [updateOp(resources.namespaces, namespace, next)] }] };
}
