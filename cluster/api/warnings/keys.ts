// Warnings about labels and annotations under `shoal.dev/` that would have no effect. They are not refused, because
// earlier releases stored them.

import { at, fieldsOf } from '../../objects/fields.ts';
import { declaredKeys, keyPrefix } from '../../objects/keys.ts';
import type { KubeObject } from '../../objects/types.ts';

/** Each warning is a header of the response, and clients limit their total size. */
const warningsMax = 10;

/**
 * Warnings about the keys of labels and annotations that this write adds or changes. `templatePath` ends with a dot,
 * and is empty if there is no template.
 */
export function keyWarnings(object: KubeObject, old: KubeObject | null, templatePath: string): string[] {
  const warnings: string[] = [];
  function check(prefix: string, kinds: readonly string[]): void {
    const metadata = prefix === '' ? object.metadata : fieldsOf(at(object, `${prefix}metadata`));
    for (const field of ['labels', 'annotations'] as const) {
      const values = fieldsOf(metadata[field]);
      for (const key in values) {
        if (!key.startsWith(keyPrefix)) continue;
        const path = `${prefix}metadata.${field}`;
        const mistake = mistakeIn(key, String(values[key]), field, kinds);
        if (mistake !== null && fieldsOf(at(old, path))[key] !== values[key])
          warnings.push(`${path}[${key}]: ${mistake}`);
      }
    }
  }
  // A rehearsal also reads a workload's keys from its pods.
  const isWorkload = templatePath !== '' || object.kind === 'Pod' || isCustom(object);
  check('', isWorkload ? [object.kind, 'workload'] : [object.kind]);
  if (templatePath !== '') check(templatePath, ['Pod', 'workload']);
  return warnings.slice(0, warningsMax);
}

/** Whether the object is a custom resource, which may be the workload that owns an operator's pods. */
function isCustom({ apiVersion }: KubeObject): boolean {
  return apiVersion.includes('.') && !apiVersion.includes('.k8s.io/');
}

function mistakeIn(key: string, value: string, field: string, kinds: readonly string[]): string | null {
  const declared = declaredKeys.get(key);
  if (declared === undefined) return "Shoal doesn't know this key, and ignores it";
  if (declared.value === undefined) return null;
  if (field !== `${declared.is}s`) return `it has no effect here; move it to the ${declared.is}s`;
  if (!declared.on.some((kind) => kinds.includes(kind)))
    return `it has no effect here; set it on the ${declared.on.join(' or ').replace('Pod', 'pod or pod template')}`;
  return declared.value.pattern.test(value) ? null : `the value must be ${declared.value.expected}`;
}
