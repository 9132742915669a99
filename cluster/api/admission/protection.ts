// Protection: the commands of releases 0.10.0 and 0.11.0 ask for consent only while a ConfigMap says that the project is
// protected. So the holder of a grant can't make it say otherwise.

import { at } from '../../objects/fields.ts';
import { resources } from '../../objects/objects.ts';
import { choicesIn, choicesRecordName } from '../../objects/records/projects/protection.ts';
import type { KubeObject } from '../../objects/types.ts';
import type { Problem } from '../../protocol/status.ts';
import { isProtected } from '../../state/projects/protection.ts';
import { denied } from '../policy/attributes.ts';
import type { Admission } from '../policy/attributes.ts';
import { mayChangeNamespace } from './previews.ts';

export function checkProtection(write: Admission): Problem | null {
  const { route, state } = write.writing;
  const { object, old } = write;
  if (route.resourceName !== resources.configMaps || object?.metadata.name !== choicesRecordName) return null;
  const isEnded = saysProtected(old) && !saysProtected(object);
  if (!isEnded || !isProtected(state, route.namespace) || mayChangeNamespace(write)) return null;
  return denied(write, `${route.namespace} stays protected, like every project that is not a preview`);
}

const saysProtected = (record: KubeObject | null): boolean => at(choicesIn(record), 'isProtected') === true;
