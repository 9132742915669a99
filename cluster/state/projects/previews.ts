// Finds previews, and the grants under which they can be opened.

import { objectKey } from '../../ids.ts';
import { resources } from '../../objects/objects.ts';
import { grantsNamespace } from '../../objects/records/grants.ts';
import { matchesPattern, previewOf, previewTermsOf } from '../../objects/records/previews.ts';
import type { Preview } from '../../objects/records/previews.ts';
import { isDisposablePreview } from '../../objects/records/projects/protection.ts';
import type { KubeObject } from '../../objects/types.ts';
import { get, list } from '../query.ts';
import type { State } from '../state.ts';

export const namespaceNamed = (state: State, name: string): KubeObject | null =>
  name === '' ? null : get(state, objectKey(resources.namespaces, '', name));

export const previewNamed = (state: State, name: string): Preview | null => previewOf(namespaceNamed(state, name));

/** A preview's data gets no backups or restore points, unless an administrator keeps it. */
export const isDisposable = (state: State, name: string): boolean => isDisposablePreview(namespaceNamed(state, name));

export const previewNamespaces = (state: State): KubeObject[] =>
  list(state, resources.namespaces).filter((namespace) => previewOf(namespace) !== null);

/** A namespace that is gone counts if its name fits a grant, because closing a preview must not reset what it has used. */
export function isOrWasPreview(state: State, name: string): boolean {
  const namespace = namespaceNamed(state, name);
  if (namespace !== null) return previewOf(namespace) !== null;
  return list(state, resources.serviceAccounts, grantsNamespace)
    .flatMap((account) => previewTermsOf(account) ?? [])
    .some((terms) => matchesPattern(terms, name));
}
