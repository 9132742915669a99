// Finds objects in a cluster's state by the terms that scenarios use.

import { registryOf } from '../../../cluster/api/routing/registry.ts';
import { nameOfResource } from '../../../cluster/api/routing/route.ts';
import { matchesRequirements, parseLabelSelector } from '../../../cluster/objects/selector.ts';
import { keyOf, resources } from '../../../cluster/objects/objects.ts';
import type { KubeObject, Pod } from '../../../cluster/objects/types.ts';
import type { PodIdentity } from '../../../cluster/ports.ts';
import { get, list } from '../../../cluster/state/query.ts';
import type { State } from '../../../cluster/state/state.ts';
import type { Kind } from '../../../sdk/client.ts';

export interface ObjectQuery extends Kind {
  readonly namespace?: string | undefined;
  readonly name?: string | undefined;
  readonly selector?: string | undefined;
}

/** The objects that a query selects. Null if the cluster doesn't serve the kind. */
export function selectObjects<T extends KubeObject>(state: State, query: ObjectQuery): T[] | null {
  const { apiVersion, kind, namespace, name, selector = '' } = query;
  const resource = registryOf(state).byKind(apiVersion, kind);
  if (resource === null) return null;
  const parsed = parseLabelSelector(selector);
  if (!parsed.ok) throw new Error(`"${selector}" is not a label selector`);
  return list<T>(state, nameOfResource(resource), resource.namespaced ? namespace : undefined).filter(
    ({ metadata }) =>
      (name === undefined || metadata.name === name) && matchesRequirements(parsed.value, metadata.labels),
  );
}

export const unknownKind = ({ apiVersion, kind }: Kind): string => `the cluster has no kind "${kind}" in ${apiVersion}`;

/** By its name, so it may be a later pod than the one that is meant. */
export const findPod = (state: State, metadata: PodIdentity): Pod | null =>
  get<Pod>(state, keyOf(resources.pods, { metadata }));
