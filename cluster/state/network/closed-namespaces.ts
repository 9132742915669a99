// Reads from the state which namespaces are closed, and where their pods may connect.

import { objectKey } from '../../ids.ts';
import { memoize } from '../../memoize.ts';
import { admittedBy, closedLabel, everyNamespace, isClosed } from '../../objects/network/closed-namespace.ts';
import { ingressNames } from '../../objects/network/ingress.ts';
import { resources } from '../../objects/objects.ts';
import { previewOf } from '../../objects/records/previews.ts';
import type { KubeObject } from '../../objects/types.ts';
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

/** Whether a deployment closes the namespace, which may not exist yet. A preview has a boundary of its own. */
export function isDueToClose(state: State, name: string): boolean {
  if (name === 'kube-system' || name === ingressNames.namespace) return false;
  const namespace = get(state, objectKey(resources.namespaces, '', name));
  return namespace?.metadata.labels?.[closedLabel] === undefined && previewOf(namespace) === null;
}
