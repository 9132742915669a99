// Compose services that keep a database outside their volumes.

import { resources } from '../../../../cluster/objects/objects.ts';
import { strayDatabasesOf, strayDatabaseText } from '../../../../cluster/objects/records/projects/stray-databases.ts';
import type { Pod } from '../../../../cluster/objects/types.ts';
import { isDisposable } from '../../../../cluster/state/projects/previews.ts';
import { list } from '../../../../cluster/state/query.ts';
import type { State } from '../../../../cluster/state/state.ts';
import type { Problem } from '../../../peer/status.ts';

export function strayDatabaseProblems(state: State): Problem[] {
  const problems = new Map<string, Problem>();
  for (const pod of list<Pod>(state, resources.pods)) {
    const paths = strayDatabasesOf(pod);
    if (paths.length === 0) continue;
    const { namespace = '', labels, deletionTimestamp } = pod.metadata;
    if (deletionTimestamp !== undefined || isDisposable(state, namespace)) continue;
    const service = labels?.['app.kubernetes.io/name'] ?? '';
    const subject = `deployment/${namespace}/${service}`;
    const message = `${strayDatabaseText(service, paths)} Save the files first, with \`shoal compose -p ${namespace} cp\`.`;
    problems.set(subject, { reason: 'DatabaseOutsideVolumes', subject, namespace, message });
  }
  return [...problems.values()];
}
