// The two templates of a StatefulSet during an update.

import { conform } from '../../../../cluster/api/decoding/decode.ts';
import { statefulSet } from '../../../../cluster/api/resources/apps.ts';
import type { Json } from '../../../../cluster/objects/values/json.ts';
import { isProblem } from '../../../../cluster/protocol/status.ts';
import { at, withAt } from '../../../../cluster/objects/fields.ts';
import type { PodTemplateSpec } from '../../../../cluster/objects/types.ts';
import type { ControllerRevision, StatefulSet } from '../../../../cluster/objects/kinds/workloads.ts';
import type { History } from '../revisions.ts';
import type { Version } from './identity.ts';

export interface Versions {
  /** The template of the last completed rollout. */
  readonly current: Version;
  readonly update: Version;
}

export function versionsOf(set: StatefulSet, { all, latest }: History): Versions {
  const update = { name: latest.metadata.name, template: set.spec.template };
  const current = all.find(({ metadata }) => metadata.name === set.status?.currentRevision) ?? latest;
  const template = current === latest ? null : templateOf(set, current);
  return { current: template === null ? update : { name: current.metadata.name, template }, update };
}

/** The API stores a revision's data unchecked, so it is decoded and validated like a request. Null if invalid. */
function templateOf(set: StatefulSet, { data }: ControllerRevision): PodTemplateSpec | null {
  const decoded = conform({ value: data as Json, duplicates: [] }, statefulSet.schema, set.kind, 'v1');
  if (isProblem(decoded)) return null;
  const restored = statefulSet.defaults(withAt(set, 'spec.template', at(decoded.value, 'spec.template') ?? {}));
  return statefulSet.validate(restored, set).length === 0 ? (restored as StatefulSet).spec.template : null;
}
