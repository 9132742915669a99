// Decides whether a project's scheduled commands must wait. A command may reach any of the project's data through
// another service, so they all wait, whichever volumes they mount.

import { objectKey } from '../../ids.ts';
import { resources } from '../../objects/objects.ts';
import { isFinished } from '../../objects/records/backups/volume-task.ts';
import { releaseListIn, releasesRecordName } from '../../objects/records/projects/releases.ts';
import { allTasks } from './volume-tasks.ts';
import { get, list } from '../query.ts';
import type { State } from '../state.ts';
import type { Deployment, Pod } from '../../objects/types.ts';
import { parseTime } from '../../objects/values/time.ts';
import { composeServiceOf, isOfProject } from '../../objects/records/projects/project-runs.ts';

/** How often to look whether a run that is due may start. */
export const holdReviewMs = 5_000;
/** Time for a failover or a restart. A service that stays down must not stop every schedule of its project. */
const serviceWaitMsMax = 5 * 60_000;
const crashLoopRestartsMin = 3;

/** Why no run may start in the namespace now. Null if one may. */
export function scheduleHold(state: State, namespace: string, nowWallMs: number): string | null {
  const task = allTasks(state).find(
    (each) => each.claim.namespace === namespace && each.action !== 'backup' && !isFinished(each),
  );
  if (task !== undefined)
    return `the volume ${task.claim.name} is being ${task.action === 'move' ? 'moved' : 'restored'}`;
  // Until it has finished, the CronJob may still have the image of the release whose data was replaced.
  const record = get(state, objectKey(resources.configMaps, namespace, releasesRecordName));
  if (releaseListIn(record)?.operation?.kind === 'dataRollback') return 'a rollback of the data is unfinished';
  // A command that doesn't find its database exits, and isn't repeated before its next time.
  const awaited = list<Deployment>(state, resources.deployments, namespace).find(
    (each) => hasJustGoneDown(each, nowWallMs) && !keepsCrashing(state, each, nowWallMs),
  );
  return awaited === undefined ? null : `the service ${awaited.metadata.name} is not ready`;
}

function hasJustGoneDown(deployment: Deployment, nowWallMs: number): boolean {
  const { readyReplicas = 0, conditions = [] } = deployment.status ?? {};
  const available = conditions.find(({ type }) => type === 'Available');
  if (!isOfProject(deployment) || readyReplicas > 0 || available?.status !== 'False') return false;
  return Math.abs(nowWallMs - (parseTime(available.lastTransitionTime) ?? 0)) < serviceWaitMsMax;
}

/** Each start of such a service would begin the wait anew. */
function keepsCrashing(state: State, deployment: Deployment, nowWallMs: number): boolean {
  return list<Pod>(state, resources.pods, deployment.metadata.namespace)
    .filter((pod) => composeServiceOf(pod) === composeServiceOf(deployment))
    .flatMap(({ status }) => status?.containerStatuses ?? [])
    .some(({ restartCount = 0, lastState }) => {
      const endedMs = parseTime(lastState?.terminated?.finishedAt) ?? 0;
      const wasBrief = endedMs - (parseTime(lastState?.terminated?.startedAt) ?? 0) < serviceWaitMsMax;
      return restartCount >= crashLoopRestartsMin && wasBrief && nowWallMs - endedMs < 2 * serviceWaitMsMax;
    });
}
