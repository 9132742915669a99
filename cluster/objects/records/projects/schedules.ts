// Marks the runs of a compose project's scheduled commands.

import { shoalKey } from '../../keys.ts';
import type { KubeObject } from '../../types.ts';

/** On a run's Job and pod. The value is the name of its CronJob. */
export const scheduleLabel = shoalKey('schedule');

export const scheduleOf = ({ metadata }: KubeObject): string | undefined => metadata.labels?.[scheduleLabel];
