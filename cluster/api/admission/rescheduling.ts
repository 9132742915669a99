// Rescheduling: notes when the times of a project's scheduled command change. Kubernetes would take a new time that has
// already passed today for a missed run, and start one at once.

import { withAt } from '../../objects/fields.ts';
import type { CronJob } from '../../objects/kinds/job.ts';
import { resources } from '../../objects/objects.ts';
import { isOfProject } from '../../objects/records/projects/project-runs.ts';
import { rescheduledAnnotation } from '../../objects/records/projects/schedules.ts';
import type { KubeObject } from '../../objects/types.ts';
import { rfc3339 } from '../../objects/values/time.ts';
import type { Admission } from '../policy/attributes.ts';

export function noteRescheduling({ writing: { route, context }, old }: Admission, object: KubeObject): KubeObject {
  if (route.resourceName !== resources.cronJobs || old === null || !isOfProject(object)) return object;
  const isChanged = timesOf(object as CronJob) !== timesOf(old as CronJob);
  const changedAt = isChanged ? rfc3339(context.nowWallMs) : old.metadata.annotations?.[rescheduledAnnotation];
  const { annotations } = object.metadata;
  if (changedAt === undefined || changedAt === annotations?.[rescheduledAnnotation]) return object;
  return withAt(object, 'metadata.annotations', { ...annotations, [rescheduledAnnotation]: changedAt });
}

const timesOf = ({ spec }: CronJob): string => `${spec.schedule} ${spec.timeZone ?? 'UTC'}`;
