// Removes the scheduled commands that a project got after its backup. They belong to a later release, and would run with
// its image on the restored data.

import { objectKey } from '../../../cluster/ids.ts';
import { resources } from '../../../cluster/objects/objects.ts';
import { isOfProject } from '../../../cluster/objects/records/projects/project-runs.ts';
import type { KubeObject } from '../../../cluster/objects/types.ts';
import { get } from '../../../cluster/state/query.ts';
import type { State } from '../../../cluster/state/state.ts';
import type { RawClient } from '../../client/requests.ts';
import type { Print } from './claim-restore.ts';

export async function removeNewerSchedules(
  client: RawClient,
  namespace: string,
  saved: State,
  print: Print,
): Promise<void> {
  const path = `/apis/batch/v1/namespaces/${namespace}/cronjobs`;
  const { items } = await client.json<{ items: KubeObject[] }>('GET', path);
  for (const {
    metadata: { name },
  } of items.filter(isOfProject)) {
    if (get(saved, objectKey(resources.cronJobs, namespace, name)) !== null) continue;
    const { status } = await client.send('DELETE', `${path}/${name}`);
    if (status >= 400 && status !== 404) throw new Error(`can't delete CronJob ${name}; do so, and run this again`);
    print(`Removed the schedule ${name}, which the backup doesn't have.`);
  }
}
