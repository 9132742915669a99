// Fails a service's first deployment if it keeps a database outside its volumes, while that holds nothing of value.

import { strayDatabasesOf, strayDatabaseText } from '../../../cluster/objects/records/projects/stray-databases.ts';
import type { Pod } from '../../../cluster/objects/types.ts';
import type { Client } from '../../../sdk/client.ts';
import { podKind } from '../deploy/live/installed.ts';
import { podsWithImagesOf } from '../deploy/rollout/failure-policy.ts';
import type { Unit } from '../deploy/translate/workload.ts';

/** One finding for each such service among `units`. */
export async function findStrayDatabases(
  client: Client,
  namespace: string,
  units: readonly Unit[],
): Promise<{ service: string; text: string }[]> {
  if (units.length === 0) return [];
  const { items } = await client.list<Pod>(podKind, { namespace });
  const pods = items.filter(({ metadata }) => metadata.deletionTimestamp === undefined);
  return units.flatMap((unit) => {
    const paths = podsWithImagesOf(unit, pods)
      .map(strayDatabasesOf)
      .find((each) => each.length > 0);
    return paths === undefined ? [] : { service: unit.name, text: strayDatabaseText(unit.name, paths) };
  });
}
