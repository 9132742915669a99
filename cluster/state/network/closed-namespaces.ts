// Reads from the state which namespaces are closed, and where their pods may connect.

import { objectKey } from '../../ids.ts';
import { memoize } from '../../memoize.ts';
import { admittedBy, closeNewProjectsKey, everyNamespace, isClosed } from '../../objects/network/closed-namespace.ts';
import { networkConfigKey } from '../../objects/network/network-config.ts';
import { resources } from '../../objects/objects.ts';
import { isOfProject } from '../../objects/records/projects/project-runs.ts';
import type { ConfigMap, KubeObject } from '../../objects/types.ts';
import { supports } from '../level.ts';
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

/** Whether a deployment to this namespace would add a project beside others, and nobody has chosen whether to close it. */
export function shouldSuggestClosing(state: State, name: string): boolean {
  if (get(state, objectKey(resources.namespaces, '', name)) !== null) return false;
  if (closesNewProjects(state) !== undefined || !supports(state, 'closed-namespaces')) return false;
  return list(state, resources.namespaces).some(isOfProject);
}
