// Notes on each Namespace the domains that it has used first, so that they stay its own when an Ingress is deleted.

import { objectKey, splitKey } from '../../../../cluster/ids.ts';
import type { ObjectKey } from '../../../../cluster/ids.ts';
import { domainLimits } from '../../../../cluster/limits/domains.ts';
import { ingresses } from '../../../../cluster/objects/network/ingress.ts';
import { resources, updateOp } from '../../../../cluster/objects/objects.ts';
import { claimsOf, domainOwners, domainsAnnotation } from '../../../../cluster/state/ingress/domain-owners.ts';
import { get, list } from '../../../../cluster/state/query.ts';
import type { State } from '../../../../cluster/state/state.ts';
import { nothing } from '../controller.ts';
import type { ControllerDefinition, Reconciliation } from '../controller.ts';

export const domainClaimsController: ControllerDefinition = {
  name: 'domain-claims',
  component: 'ingress-controller',
  isPaced: true,
  keysOf(state, { key, type, object, previous }) {
    const { resource, namespace } = splitKey(key);
    // A domain that is released passes to a namespace that shared it.
    if (resource === resources.namespaces) return claimsOf(previous ?? object).length > 0 ? allKeys(state) : [];
    if (resource !== ingresses) return [];
    const isSame = type === 'MODIFIED' && object.metadata.generation === previous?.metadata.generation;
    return isSame ? [] : [namespaceKey(namespace)];
  },
  allKeys,
  startsIdle: (state) => list(state, ingresses).length === 0,
  reconcile,
};

const namespaceKey = (name = ''): string => objectKey(resources.namespaces, '', name);

function allKeys(state: State): readonly string[] {
  return [...new Set(list(state, ingresses).map(({ metadata }) => namespaceKey(metadata.namespace)))];
}

function reconcile(state: State, key: string): Reconciliation {
  const namespace = get(state, key as ObjectKey);
  if (namespace === null || namespace.metadata.deletionTimestamp !== undefined) return nothing;
  const { metadata } = namespace;
  const domains = [...domainOwners(state)]
    .flatMap(([host, owner]) => (owner === metadata.name ? host : []))
    .sort()
    .join();
  if (domains === claimsOf(namespace).join() || domains.length > domainLimits.claimsCharsMax) return nothing;
  const annotations = { ...metadata.annotations, [domainsAnnotation]: domains };
  const next = { ...namespace, metadata: { ...metadata, annotations } };
  return { steps: [{ ops: [updateOp(resources.namespaces, namespace, next)] }] };
}
