// What a path names: a collection or an object of a kind, a subresource, or one of the API server's own
// pages.

import { resourceName } from '../../ids.ts';
import type { ResourceName } from '../../ids.ts';
import type { Registry } from './registry.ts';
import type { Resource } from '../model/resource.ts';
import { splitProxyPath } from '../../protocol/forward.ts';
import { badRequest, noSuchPath } from '../../protocol/status.ts';
import type { Problem } from '../../protocol/status.ts';
import type { ResourceRoute } from '../model/writing.ts';
import { pathSegments } from '../model/path.ts';

export type { ResourceRoute } from '../model/writing.ts';

export type Route =
  | ResourceRoute
  | { readonly type: 'page'; readonly parts: readonly string[] }
  /** Requests that are answered, never stored. */
  | {
      readonly type: 'review'; readonly kind: (typeof reviews)[number]['kind'];
      /** Empty but for a LocalSubjectAccessReview. */
      readonly namespace: string;
    };

/** Kinds that are asked and answered, never stored; all of version v1. */
export const reviews = [
  { group: 'authentication.k8s.io', resource: 'selfsubjectreviews', kind: 'SelfSubjectReview' },
  { group: 'authentication.k8s.io', resource: 'tokenreviews', kind: 'TokenReview' },
  { group: 'authorization.k8s.io', resource: 'localsubjectaccessreviews', kind: 'LocalSubjectAccessReview' },
  { group: 'authorization.k8s.io', resource: 'selfsubjectaccessreviews', kind: 'SelfSubjectAccessReview' },
  { group: 'authorization.k8s.io', resource: 'selfsubjectrulesreviews', kind: 'SelfSubjectRulesReview' },
  { group: 'authorization.k8s.io', resource: 'subjectaccessreviews', kind: 'SubjectAccessReview' },
] as const;

/** The one review that is asked within a namespace. */
export const isLocal = (kind: (typeof reviews)[number]['kind']): boolean =>
  kind === 'LocalSubjectAccessReview';

/** A request is routed twice in a row: to learn how fresh the state must be, and to be answered. */
let last: { readonly path: string; readonly registry: Registry; readonly route: Route | Problem } | null = null;

export function route(path: string, registry: Registry): Route | Problem {
  if (last?.path !== path || last.registry !== registry) last = { path, registry, route: resolve(path, registry) };
  return last.route;
}

function resolve(path: string, registry: Registry): Route | Problem {
  const parts = pathSegments(path);
  if (parts === null) return badRequest('the path has invalid percent-encoding');
  // What follows `proxy` is the backend's path.
  const proxied = splitProxyPath(path);
  if (proxied !== null && proxied.path !== '') return resolve(proxied.prefix, registry);
  if (parts.some((part) => part.includes('/') || part.includes('\0'))) return noSuchPath();
  const [root, ...rest] = parts;
  if (root === 'api' && rest[0] === 'v1' && rest.length > 1) {
    return within(registry, '', 'v1', rest.slice(1));
  }
  if (root === 'apis' && rest.length > 2) {
    const review = reviewAt(rest);
    if (review !== null) return review;
    return within(registry, rest[0] ?? '', rest[1] ?? '', rest.slice(2));
  }
  return { type: 'page', parts };
}

function reviewAt([group, version, ...rest]: readonly string[]): Route | null {
  const [first, second = '', third] = rest, within = first === 'namespaces' && rest.length === 3;
  const review = reviews.find((each) => each.group === group && each.resource === (within ? third : first));
  if (review === undefined || version !== 'v1' || isLocal(review.kind) !== within) return null;
  if (!within && rest.length !== 1) return null;
  return { type: 'review', kind: review.kind, namespace: within ? second : '' };
}

export const groupOf = (resource: Resource): string => resource.group === '' ? 'core' : resource.group;

/** Where its objects lie in the state. */
export function nameOfResource(resource: Resource): ResourceName {
  const { resource: held } = resource.storage ?? { resource };
  return resourceName(`${groupOf(held)}/${held.resource}`);
}

function within(
  registry: Registry, group: string, version: string, parts: readonly string[],
): ResourceRoute | Problem {
  // `namespaces/x/pods` is about pods, `namespaces/x/status` about the namespace.
  const [first, second, third] = parts;
  const inside = first === 'namespaces' && second !== undefined && third !== undefined;
  if (inside && registry.find(group, version, third) !== null) {
    return found(registry, group, version, third, second, parts.slice(3));
  }
  if (first === undefined) return noSuchPath();
  const kept: readonly string[] = registry.find('', 'v1', 'namespaces')?.subresources ?? [];
  if (inside && !(group === '' && kept.includes(third))) return noSuchPath(unserved(group, version, third));
  return found(registry, group, version, first, '', parts.slice(1));
}

/** `pods/exec`, `jobs.batch/v1`; empty where it could be no kind's name. */
function unserved(group: string, version: string, plural: string): string {
  const name = group === '' ? plural : `${plural}.${group}/${version}`;
  return /^[a-z0-9./-]{1,253}$/.test(name) ? name : '';
}

function found(
  registry: Registry, group: string, version: string, plural: string, namespace: string,
  rest: readonly string[],
): ResourceRoute | Problem {
  const resource = registry.find(group, version, plural);
  const [name = '', subresource = ''] = rest;
  if (resource === null) return noSuchPath(unserved(group, version, plural));
  if (rest.length > 2) return noSuchPath();
  if (namespace !== '' && !resource.namespaced) return noSuchPath();
  // An object of a namespaced kind is found in its namespace only.
  if (resource.namespaced && namespace === '' && name !== '') return noSuchPath();
  const known: readonly string[] = resource.subresources;
  if (subresource !== '' && !known.includes(subresource)) {
    return noSuchPath(unserved(group, version, `${plural}/${subresource}`));
  }
  return { type: 'resource', resource, resourceName: nameOfResource(resource), namespace, name, subresource };
}
