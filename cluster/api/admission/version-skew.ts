// VersionSkew: during an upgrade, refuses labels and annotations that a member that runs the previous release, or is
// rolled back to it, would silently ignore. Objects that already have one stay writable.

import { neededLevel } from '../../features.ts';
import { at, fieldsOf } from '../../objects/fields.ts';
import { declaredKeys } from '../../objects/keys.ts';
import type { KubeObject } from '../../objects/types.ts';
import type { Problem } from '../../protocol/status.ts';
import { supports } from '../../state/level.ts';
import { denied } from '../policy/attributes.ts';
import type { Admission } from '../policy/attributes.ts';
import { podPathOf } from '../warnings/warnings.ts';

const gatedKeys = [...declaredKeys].flatMap(([key, { needs }]) => (needs === null ? [] : { key, needs }));

export function checkVersionSkew(write: Admission): Problem | null {
  const { route, state } = write.writing;
  if (route.subresource === 'status') return null;
  const added = gatedKeys.find(
    ({ key, needs }) => !supports(state, needs) && hasKey(write.object, key) && !hasKey(write.old, key),
  );
  return added === undefined ? null : denied(write, `${added.key} needs ${neededLevel(added.needs)}`);
}

/** Whether the object or its pod template has the label or annotation where it takes effect. */
function hasKey(object: KubeObject | null, key: string): boolean {
  const declared = declaredKeys.get(key);
  if (object === null || declared === undefined) return false;
  const isAt = (prefix: string): boolean => key in fieldsOf(at(object, `${prefix}metadata.${declared.is}s`));
  const podPath = podPathOf(object);
  if (declared.on.includes('Pod') && podPath !== undefined && isAt(podPath)) return true;
  return declared.on.some((kind) => kind !== 'Pod') && isAt('');
}
