// Checks that the workloads that served when a backup was taken serve again after their namespace is restored.

import { resourceName } from '../../../cluster/ids.ts';
import { at } from '../../../cluster/objects/fields.ts';
import type { KubeObject } from '../../../cluster/objects/types.ts';
import { list } from '../../../cluster/state/query.ts';
import type { State } from '../../../cluster/state/state.ts';
import { computer } from '../../client/computer.ts';
import type { RawClient } from '../../client/requests.ts';
import type { Print } from './claim-restore.ts';
import { waitFor } from '../chores/site.ts';
import { addLimits } from '../../../cluster/limits/add.ts';

const plurals = ['deployments', 'statefulsets', 'daemonsets'];

/** Waits for the restored workloads, as long as a chore would. The client must outlast an election. */
export async function awaitWorkloads(
  client: RawClient,
  saved: State,
  namespace: string,
  print: Print,
  timeoutMs?: number,
): Promise<void> {
  const expected = plurals
    .flatMap((plural) => list(saved, resourceName(`apps/${plural}`), namespace))
    .filter(serves)
    .map(nameOf);
  if (expected.length === 0) return print('No workload was ready when the backup was taken, so none was checked.');
  print('Waiting for its workloads.');
  async function look(): Promise<string | null> {
    const down = new Set(expected);
    for (const plural of plurals) {
      const path = `/apis/apps/v1/namespaces/${namespace}/${plural}`;
      const { kind, items } = await client.json<{ kind: string; items: KubeObject[] }>('GET', path);
      const live = items.map((item) => ({ ...item, kind: kind.replace(/List$/, '') }));
      for (const item of live.filter(serves)) down.delete(nameOf(item));
    }
    return down.size === 0 ? null : `these are not ready: ${[...down].join(', ')}`;
  }
  const obstacle = await waitFor({ timing: addLimits, clock: computer(), print }, look, timeoutMs);
  if (obstacle !== null)
    throw new Error(`the data and objects are back, but ${obstacle}; see \`kubectl -n ${namespace} get pods\``);
  print(`Ready again: ${expected.join(', ')}.`);
}

const nameOf = ({ kind, metadata }: KubeObject): string => `${kind.toLowerCase()}/${metadata.name}`;

/** A pod of its present template is available: there are more available pods than outdated ones. */
function serves(workload: KubeObject): boolean {
  const count = (field: string): number => Number(at(workload, `status.${field}`) ?? 0);
  if (count('observedGeneration') < (workload.metadata.generation ?? 0)) return false;
  return workload.kind === 'DaemonSet'
    ? count('numberAvailable') > count('currentNumberScheduled') - count('updatedNumberScheduled')
    : count('availableReplicas') > count('replicas') - count('updatedReplicas');
}
