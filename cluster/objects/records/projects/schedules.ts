// Marks the runs of a compose project's scheduled commands.

import { shoalKey } from '../../keys.ts';
import type { KubeObject } from '../../types.ts';
import { endOf } from '../../kinds/job.ts';
import type { Job } from '../../kinds/job.ts';

/** On a run's Job and pod. The value is the name of its CronJob. */
export const scheduleLabel = shoalKey('schedule');

/** On a scheduled command's CronJob: when its times last changed. */
export const rescheduledAnnotation = shoalKey('rescheduled-at');

export const scheduleOf = ({ metadata }: KubeObject): string | undefined => metadata.labels?.[scheduleLabel];

export const isRunInProgress = (object: KubeObject): boolean =>
  object.kind === 'Job' && scheduleOf(object) !== undefined && endOf(object as Job) === null;
