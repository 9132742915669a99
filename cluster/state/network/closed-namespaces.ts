// Reads from the state which namespaces are closed, and where their pods may connect.

import { objectKey } from '../../ids.ts';
import { memoize } from '../../memoize.ts';
import {
  admittedBy,
  closedLabel,
  closeNewProjectsKey,
  everyNamespace,
  isClosed,
} from '../../objects/network/closed-namespace.ts';
import { networkConfigKey } from '../../objects/network/network-config.ts';
import { resources } from '../../objects/objects.ts';
import { previewOf } from '../../objects/records/previews.ts';
import { isOfProject } from '../../objects/records/projects/project-runs.ts';
import type { ConfigMap, KubeObject } from '../../objects/types.ts';
import { get, list } from '../query.ts';
import type { State } from '../state.ts';

const closedAmong = memoize((namespaces: readonly KubeObject[]) =>
  namespaces.filter(isClosed).map(({ metadata }) => metadata.name),
);

export const closedNamespaces = (state: State): readonly string[] => closedAmong(list(state, resources.namespaces));

/** By each entry of `open-to`, the namespaces that have it. */
const hostsByGuest = memoize((namespaces: readonly KubeObject[]) => {
  const pairs = namespaces.flatMap((each) => admittedBy(each).map((guest) => ({ guest, host: each.metadata.name })));
  return Map.groupBy(pairs, ({ guest }) => guest);
});

/** The namespaces that admit the pods of this one, sorted. */
export function namespacesOpenTo(state: State, name: string): string[] {
  const hosts = hostsByGuest(list(state, resources.namespaces));
  const pairs = [name, everyNamespace].flatMap((guest) => hosts.get(guest) ?? []);
  return [...new Set(pairs.map(({ host }) => host))].sort();
}

/** The cluster's setting for new projects. It is undefined until an administrator has chosen. */
export function closesNewProjects(state: State): boolean | undefined {
  const value = get<ConfigMap>(state, networkConfigKey)?.data?.[closeNewProjectsKey];
  return value === undefined ? undefined : value === 'true';
}

/** Others may depend on a namespace that is in use, so only an administrator closes it. */
export const isInUse = (state: State, name: string): boolean =>
  [resources.pods, resources.services].some((resource) => list(state, resource, name).length > 0);

/**
 * What a project's first deployment should know about its namespace. `due`: the setting asks for it to be closed, but it
 * was created by hand. `undecided`: it has neighbours, and the cluster has no setting yet.
 */
export type Closing = 'closed' | 'due' | 'undecided';

/** Whether and how the namespace is closed. Undefined if the namespace is meant to be open. */
export function closingOf(state: State, name: string): Closing | undefined {
  const namespace = get(state, objectKey(resources.namespaces, '', name));
  if (isClosed(namespace)) return 'closed';
  if (namespace === null || namespace.metadata.labels?.[closedLabel] !== undefined) return undefined;
  if (isInUse(state, name) || previewOf(namespace) !== null) return undefined;
  const setting = closesNewProjects(state);
  if (setting !== undefined) return setting && !isOfProject(namespace) ? 'due' : undefined;
  const hasNeighbours = list(state, resources.namespaces).some((other) => other !== namespace && isOfProject(other));
  return hasNeighbours ? 'undecided' : undefined;
}
