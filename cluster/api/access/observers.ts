// What a grant reads of the objects that belong to no namespace. Its commands need nodes, namespaces and volumes, but
// RBAC allows only all of a kind or none. So reads that only the role `shoal:observer` allows leave other projects out.

import { memoize } from '../../memoize.ts';
import { textAt } from '../../objects/fields.ts';
import { shoalKey } from '../../objects/keys.ts';
import { isGrantUser, observerRoleName } from '../../objects/records/grants.ts';
import type { KubeObject } from '../../objects/types.ts';
import type { UserInfo } from '../../protocol/request.ts';
import type { Problem } from '../../protocol/status.ts';
import { get } from '../../state/query.ts';
import type { State } from '../../state/state.ts';
import { objectKey } from '../../ids.ts';
import type { Resource } from '../model/resource.ts';
import type { Writing } from '../model/writing.ts';
import { attributesOf } from './attributes.ts';
import type { Attributes } from './attributes.ts';
import { authorize, isAllowedOnlyBy } from './authorize.ts';
import { forbid } from './forbid.ts';

/** By kind, the namespace that an object belongs to. Objects of other kinds belong to all. */
const homes: Readonly<Record<string, (object: KubeObject) => string>> = {
  Namespace: ({ metadata }) => metadata.name,
  PersistentVolume: (volume) => textAt(volume, 'spec.claimRef.namespace'),
};

/** These name namespaces, their sites or their objects. */
const hiddenAnnotations = new Set([
  ...(['failures', 'ingress-load', 'open-to', 'reached-limits'] as const).map(shoalKey),
  'kubectl.kubernetes.io/last-applied-configuration',
]);
const hiddenStatusFields = new Set(['images', 'volumesAttached', 'volumesInUse']);

/** Whether the user may know the namespace's objects. For '', that is every namespace. */
export function seesInto(state: State, user: UserInfo, namespace: string): boolean {
  const pods = { verb: 'list', group: '', version: 'v1', resource: 'pods', subresource: '', namespace, name: '' };
  return authorize(pods, user, state).allowed;
}

/** Whether a read, which is allowed, shows only the user's own projects. */
export const isNarrowed = (state: State, user: UserInfo, read: Attributes): boolean =>
  isGrantUser(user.name) && !seesInto(state, user, '') && isAllowedOnlyBy(observerRoleName, read, user, state);

/** Narrows an authorized read. An object of another project is refused in the same words as one that doesn't exist. */
export function withinGrant(writing: Writing): Writing | Problem {
  const { request, route, query, state } = writing;
  const { user } = request;
  if (route.resource.namespaced || user === null || !isGrantUser(user.name)) return writing;
  const attributes = attributesOf(request, query);
  if (!isNarrowed(state, user, attributes)) return writing;
  const narrowed = { ...writing, route: { ...route, resource: redacting(route.resource) } };
  const homeOf = homes[route.resource.kind];
  if (homeOf === undefined) return narrowed;
  const shows = (object: KubeObject): boolean => seesInto(state, user, homeOf(object));
  if (route.name === '') return { ...narrowed, shows };
  const object = get(state, objectKey(route.resourceName, '', route.name));
  return object !== null && shows(object) ? { ...narrowed, shows } : forbid(attributes, user, '');
}

const redacting = memoize((resource: Resource): Resource => ({
  ...resource,
  storage: { resource, from: redacted, to: (object) => object, everyView: true },
}));

function redacted(object: KubeObject): KubeObject {
  // Its list says who may connect to the colleague's own project.
  if (object.kind === 'Namespace') return object;
  const { metadata, status } = object as KubeObject & { readonly status?: object };
  const { annotations } = metadata;
  return {
    ...object,
    metadata: { ...metadata, ...(annotations && { annotations: without(annotations, hiddenAnnotations) }) },
    ...(status && { status: without(status, hiddenStatusFields) }),
  };
}

const without = <T extends object>(fields: T, hidden: ReadonlySet<string>): T =>
  Object.fromEntries(Object.entries(fields).filter(([key]) => !hidden.has(key))) as T;
