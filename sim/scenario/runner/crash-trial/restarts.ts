// Whether and when a container that has ended starts again, by the rules of the kubelet and the Job controller.

import { crashDelayMs } from '../../../../actors/agents/pod/backoff.ts';
import { mayRestart } from '../../../../actors/agents/pod/restart-policy.ts';
import { jobBackoffMs } from '../../../../actors/leader/controllers/job/pods.ts';
import { numberAt } from '../../../../cluster/objects/fields.ts';
import {
  finishOnSuccessAnnotation,
  isMarked,
} from '../../../../cluster/objects/records/projects/compose-annotations.ts';
import { mayExitAnnotation } from '../../../../cluster/objects/records/projects/test-template.ts';
import type { PlannedContainer, PlannedPod } from './project.ts';

export interface Failure {
  readonly exitCode: number;
  /** 1 for the container's first. */
  readonly count: number;
}

/** With `restart: always` or `unless-stopped`, Docker starts it after a reboot, and ignores its `depends_on` then. */
export const startsAtBoot = ({ pod, role }: PlannedPod): boolean =>
  role === 'service' && isMarked(pod, mayExitAnnotation) && !isMarked(pod, finishOnSuccessAnnotation);

/** How long a failed container waits for its restart. Undefined if its policy leaves it down. */
export function restartPauseMs(
  { pod, workload }: PlannedPod,
  { container, isInit }: PlannedContainer,
  { exitCode, count }: Failure,
): number | undefined {
  if (exitCode === 0 && !isInit && isMarked(pod, finishOnSuccessAnnotation)) return undefined;
  const jobRetries = numberAt(workload, 'spec.backoffLimitPerIndex') ?? numberAt(workload, 'spec.backoffLimit');
  if (jobRetries !== undefined && count > jobRetries) return undefined;
  if (mayRestart(pod, { fact: { name: container.name, exitCode }, cause: null })) return crashDelayMs(count - 1);
  return jobRetries === undefined ? undefined : jobBackoffMs(count);
}
