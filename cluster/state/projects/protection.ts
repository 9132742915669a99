// Finds out whether a project is protected.

import { isDeleting } from '../../objects/finalizers.ts';
import { isDisposablePreview } from '../../objects/records/projects/protection.ts';
import type { State } from '../state.ts';
import { namespaceNamed } from './previews.ts';

/** An administrator who deletes the namespace ends the protection. */
export function isProtected(state: State, name: string): boolean {
  const namespace = namespaceNamed(state, name);
  return namespace !== null && !isDeleting(namespace) && !isDisposablePreview(namespace);
}
