// Every project is protected, except a preview. An administrator keeps a preview with a mark on its Namespace, which no
// grant can write.

import { textAt } from '../../fields.ts';
import { shoalKey } from '../../keys.ts';
import type { KubeObject } from '../../types.ts';
import { previewOf } from '../previews.ts';

/** With "true", a preview is kept. */
export const keepPreviewAnnotation = shoalKey('keep-preview');
/** Release 0.11.0 kept a preview with the value `administrator`. */
export const protectedAnnotation = shoalKey('protected');
/** The ConfigMap in which the commands of 0.10.0 and 0.11.0 look for the protection, as `isProtected`. */
export const choicesRecordName = 'shoal-deploy.choices';

/** A preview expires, can be closed, asks for no consent, and has its data neither saved nor kept, unless it is kept. */
export function isDisposablePreview(namespace: KubeObject | null): boolean {
  const annotations = namespace?.metadata.annotations ?? {};
  const isKept = annotations[keepPreviewAnnotation] === 'true' || annotations[protectedAnnotation] === 'administrator';
  return previewOf(namespace) !== null && !isKept;
}

/** Whoever may deploy can write anything into the record, so this is undefined if it is damaged. */
export function choicesIn(record: KubeObject | null): unknown {
  try {
    return JSON.parse(textAt(record, 'data.choices'));
  } catch {
    return undefined;
  }
}
