// Protection: the command of release 0.10.0 doesn't know an administrator's mark, and ends a project's protection by
// writing to a ConfigMap. That write is refused to a holder, so that command goes on asking for consent and keeping volumes.

import { at } from '../../objects/fields.ts';
import { resources } from '../../objects/objects.ts';
import { choicesIn, choicesRecordName } from '../../objects/records/projects/protection.ts';
import type { KubeObject } from '../../objects/types.ts';
import type { Problem } from '../../protocol/status.ts';
import { isProtectedByAdministrator } from '../../state/projects/protection.ts';
import { denied } from '../policy/attributes.ts';
import type { Admission } from '../policy/attributes.ts';
import { mayChangeNamespace } from './previews.ts';

export function checkProtection(write: Admission): Problem | null {
  const { route, state } = write.writing;
  const { object, old } = write;
  if (route.resourceName !== resources.configMaps || object?.metadata.name !== choicesRecordName) return null;
  const isEnded = saysProtected(old) && !saysProtected(object);
  if (!isEnded || !isProtectedByAdministrator(state, route.namespace) || mayChangeNamespace(write)) return null;
  return denied(write, `an administrator has protected ${route.namespace}, so only one can end that`);
}

const saysProtected = (record: KubeObject | null): boolean => at(choicesIn(record), 'isProtected') === true;
