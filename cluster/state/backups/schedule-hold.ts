// Decides whether a project's scheduled commands must wait. A command may reach any of the project's data through
// another service, so they all wait, whichever volumes they mount.

import { objectKey } from '../../ids.ts';
import { resources } from '../../objects/objects.ts';
import { isFinished } from '../../objects/records/backups/volume-task.ts';
import { releaseListIn, releasesRecordName } from '../../objects/records/projects/releases.ts';
import { allTasks } from './volume-tasks.ts';
import { get } from '../query.ts';
import type { State } from '../state.ts';

/** Why no run may start in the namespace now. Null if one may. */
export function scheduleHold(state: State, namespace: string): string | null {
  const task = allTasks(state).find(
    (each) => each.claim.namespace === namespace && each.action !== 'backup' && !isFinished(each),
  );
  if (task !== undefined)
    return `the volume ${task.claim.name} is being ${task.action === 'move' ? 'moved' : 'restored'}`;
  // Until it has finished, the CronJob may still have the image of the release whose data was replaced.
  const record = get(state, objectKey(resources.configMaps, namespace, releasesRecordName));
  return releaseListIn(record)?.operation?.kind === 'dataRollback' ? 'a rollback of the data is unfinished' : null;
}
