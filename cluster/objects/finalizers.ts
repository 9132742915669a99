// Reading and adding finalizers. Removing one may delete the object, so that belongs to the rules of deletion.

import type { KubeObject } from './types.ts';

export const hasFinalizer = (object: KubeObject, name: string): boolean =>
  object.metadata.finalizers?.includes(name) ?? false;

export const isDeleting = (object: KubeObject): boolean => object.metadata.deletionTimestamp !== undefined;

/** Returns the same object if it already has the finalizer. */
export function withFinalizer<T extends KubeObject>(object: T, name: string): T {
  if (hasFinalizer(object, name)) return object;
  return { ...object, metadata: { ...object.metadata, finalizers: [...(object.metadata.finalizers ?? []), name] } };
}
