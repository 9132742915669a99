// Someone else deletes or edits an object that the operator has made. Whether it should undo that is the operator's
// choice, so this file also says when its intent is known.

import { numberAt } from '../../cluster/objects/fields.ts';
import { controllerOf } from '../../cluster/objects/objects.ts';
import type { KubeObject } from '../../cluster/objects/types.ts';
import type { Run, Tampering } from './records.ts';

/** Making these again may lose data or repeat work, so a careful operator may leave them deleted. */
const irreplaceable: readonly string[] = ['Secret', 'PersistentVolumeClaim', 'Job', 'Pod'];

/** A valid change that an operator would notice, and the field that it touches. Null if there is none for this kind. */
export function editOf(object: KubeObject): { readonly field: string; readonly patch: object } | null {
  if (object.kind === 'Deployment' || object.kind === 'StatefulSet')
    return { field: 'spec.replicas', patch: { spec: { replicas: (numberAt(object, 'spec.replicas') ?? 1) + 1 } } };
  const { data = {}, immutable } = object as { readonly data?: object; readonly immutable?: boolean };
  const [key] = Object.keys(data).sort();
  if (object.kind !== 'ConfigMap' || key === undefined || immutable === true) return null;
  return { field: 'data', patch: { data: { [key]: 'edited by someone else' } } };
}

/** By convention an owner keeps what it controls in existence. It owns a field if it updates that without any fault. */
export function mustRepair({ type, object: key }: Tampering, object: KubeObject, clean: Run): boolean {
  if (type === 'foreign-deletion') return controllerOf(object) !== null && !irreplaceable.includes(object.kind);
  const field = editOf(object)?.field ?? '';
  return clean.writes.some((write) => write.key === key && write.fields.some((each) => each.startsWith(field)));
}
