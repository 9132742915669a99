// A project's protection is one mark on its Namespace, which no grant can write and no restore in place changes.

import { at, textAt } from '../../fields.ts';
import { shoalKey } from '../../keys.ts';
import type { KubeObject } from '../../types.ts';
import { previewOf } from '../previews.ts';

/** With `/NAMESPACE`, `PUT` protects a project and `DELETE` ends that. */
export const protectionPath = '/shoal/v1/protection';

/** Marks a Namespace as protected. Its value is a `Protector`. */
export const protectedAnnotation = shoalKey('protected');
/** With "true", an administrator's mark on a preview, as release 0.10.0 wrote it. */
export const keepPreviewAnnotation = shoalKey('keep-preview');
/** The ConfigMap in which the command of 0.10.0 looks for the protection, as `isProtected`. */
export const choicesRecordName = 'shoal-deploy.choices';

/** Who has protected the project. The holder of a grant can't end an administrator's protection. */
export type Protector = 'administrator' | 'holder';

/**
 * Who has protected a project. Null if the project isn't protected. `choices` is the parsed record, which is all that
 * release 0.10.0 wrote.
 */
export function protectorOf(namespace: KubeObject | null, choices?: unknown): Protector | null {
  const { [protectedAnnotation]: mark, [keepPreviewAnnotation]: kept } = namespace?.metadata.annotations ?? {};
  if (mark === 'administrator' || (kept === 'true' && previewOf(namespace) !== null)) return 'administrator';
  return mark === 'holder' || at(choices, 'isProtected') === true ? 'holder' : null;
}

/** A preview expires, can be closed, and has its data neither saved nor kept, unless an administrator protects it. */
export const isDisposablePreview = (namespace: KubeObject | null): boolean =>
  previewOf(namespace) !== null && protectorOf(namespace) !== 'administrator';

/** Whoever may deploy can write anything into the record, so this is undefined if it is damaged. */
export function choicesIn(record: KubeObject | null): unknown {
  try {
    return JSON.parse(textAt(record, 'data.choices'));
  } catch {
    return undefined;
  }
}
