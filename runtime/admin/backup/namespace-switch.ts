// Switches the claims of an existing namespace to a backup's data, all at once. Their pods wait from then until the
// objects are back too, so that today's version of an application never starts on yesterday's data.

import { isDeepStrictEqual } from 'node:util';
import { objectKey, resourceName } from '../../../cluster/ids.ts';
import { at, withoutAt } from '../../../cluster/objects/fields.ts';
import { controllerOf, resources } from '../../../cluster/objects/objects.ts';
import { claimNamesOf } from '../../../cluster/objects/kinds/storage.ts';
import type { KubeObject, Pod } from '../../../cluster/objects/types.ts';
import { awaitedPodText, claimText } from '../../../cluster/objects/records/backups/volume-task.ts';
import type { GroupedTask } from '../../../cluster/objects/records/backups/volume-task.ts';
import { isOfProject } from '../../../cluster/objects/records/projects/project-runs.ts';
import { get } from '../../../cluster/state/query.ts';
import type { State } from '../../../cluster/state/state.ts';
import { volumesPath } from '../../../cluster/state/volumes/volume-listing.ts';
import type { GroupRequest, VolumeList } from '../../../cluster/state/volumes/volume-listing.ts';
import { moveTargetOf } from '../../../cluster/state/backups/volume-tasks.ts';
import { podOf, workloadResources } from './workload-pods.ts';
import type { RawClient } from '../../client/requests.ts';
import { watchVolumes } from '../../client/volume-tasks.ts';
import { deletionAdvice, downloadWatch, tasksPath } from './claim-restore.ts';
import type { Print } from './claim-restore.ts';
import { wantsNoPods } from '../../../cluster/objects/records/projects/servers.ts';

/**
 * Switches claims to restored volumes. `putObjects` restores the API objects and returns them; pass null to restore
 * only data.
 */
export async function switchClaims(
  client: RawClient,
  request: GroupRequest,
  putObjects: (() => Promise<readonly KubeObject[]>) | null,
  print: Print,
): Promise<void> {
  const { group, claim } = await client.json<GroupedTask>('POST', tasksPath, request);
  const { id } = group;
  let announced: string | undefined;
  function membersIn({ tasks }: VolumeList): GroupedTask[] {
    const members = tasks.filter((task): task is GroupedTask => task.action === 'replace' && task.group?.id === id);
    const awaited = members.find(({ awaitedPod }) => awaitedPod !== undefined)?.awaitedPod;
    if (awaited !== undefined && awaited !== announced) print(awaitedPodText(awaited));
    announced = awaited;
    const switched = members.filter(hasSwitched);
    if (switched.length > 0) return switched;
    const failed = members.find(({ phase }) => phase === 'failed');
    if (failed === undefined && members.length === group.size) return members;
    throw new Error(
      `namespace ${claim.namespace} keeps its data and objects: ${failed?.message ?? 'it was cancelled'}`,
    );
  }

  const members = await watchVolumes(client, membersIn);
  const advice = `run \`shoal volume restore ${claimText(claim)} --cancel\`; the namespace is unchanged`;
  const downloads = members
    .map(moveTargetOf)
    .map(({ namespace, name }) => downloadWatch(`${namespace}/${name}`, advice, print, true));
  const isFilled = (found: VolumeList): boolean => downloads.filter((watch) => watch(found)).length === 0;
  if (!members.some(hasSwitched)) {
    print('Filling new volumes while the pods run. If you interrupt this command, run it again to finish.');
    await watchVolumes(client, (found) => (isFilled(found) ? membersIn(found) : undefined));
    await client.json('POST', `${volumesPath}/switch`, { id });
    print('Stopping the pods that use the claims.');
    await watchVolumes(client, (found) => (isFilled(found) ? membersIn(found).find(hasSwitched) : undefined));
  }
  if (putObjects !== null) {
    print('The claims have switched. Setting the objects back.');
    const names = members.map((task) => task.claim.name);
    await retireNewerPods(client, claim.namespace, await putObjects(), names);
  }
  await client.json('POST', `${volumesPath}/open`, { id });
  const old = members.flatMap(({ source }) => source || []);
  if (old.length > 0) print(`The old volumes are kept until you run:\n\n${deletionAdvice(old)}\n`);
}

/** A workload that was renamed after the backup would run beside its former self, on the same data. */
export async function refuseNewerWorkloads(
  client: RawClient,
  namespace: string,
  { restores }: GroupRequest,
  saved: State,
): Promise<void> {
  const claims = restores.map(({ claim }) => claim.slice(namespace.length + 1));
  const newer: string[] = [];
  for (const resource of workloadResources) {
    const path = `/apis/${resource.replace('/', `/v1/namespaces/${namespace}/`)}`;
    for (const workload of (await client.json<{ items: KubeObject[] }>('GET', path)).items) {
      const { name } = workload.metadata;
      // The restore removes a project's newer schedules itself.
      if (resource === resources.cronJobs && isOfProject(workload)) continue;
      const isStopped = wantsNoPods(workload) || at(workload, 'spec.suspend') === true;
      if (isStopped || get(saved, objectKey(resourceName(resource), namespace, name)) !== null) continue;
      if (claims.some((claim) => claimNamesOf(podOf(workload, claim)).includes(claim)))
        newer.push(`${resource.split('/')[1]}/${name}`);
    }
  }
  if (newer.length > 0)
    throw new Error(
      `the backup doesn't have ${newer.join(', ')}, which would also start on the restored data. ` +
        `Scale to 0, suspend or delete each with \`kubectl -n ${namespace}\`, and run this again`,
    );
}

const hasSwitched = ({ phase }: GroupedTask): boolean => phase === 'holding' || phase === 'done';

const templateOf = (workload: KubeObject): unknown =>
  at(withoutAt(workload, 'spec.template.metadata.labels.pod-template-hash'), 'spec.template');

/**
 * A rolling update would leave the pods of the replaced templates in place until their successors are ready.
 * A pod that uses none of the claims is replaced only if its template has changed. The pod of a Job that was created
 * during the restore is kept, and starts on the restored data.
 */
async function retireNewerPods(
  client: RawClient,
  namespace: string,
  restored: readonly KubeObject[],
  claims: readonly string[],
): Promise<void> {
  const byUid = new Map(restored.map((object) => [object.metadata.uid, object]));
  const ownerOf = (object: KubeObject): KubeObject | undefined => byUid.get(controllerOf(object)?.uid ?? '');
  const sets = `/apis/apps/v1/namespaces/${namespace}/replicasets`;
  const retired = new Set<string | undefined>();
  for (const set of (await client.json<{ items: KubeObject[] }>('GET', sets)).items) {
    const owner = ownerOf(set);
    if (owner?.kind !== 'Deployment' || isDeepStrictEqual(templateOf(set), templateOf(owner))) continue;
    retired.add(set.metadata.uid);
    if (at(set, 'spec.replicas') !== 0)
      await client.json('PATCH', `${sets}/${set.metadata.name}`, { spec: { replicas: 0 } });
  }
  const pods = `/api/v1/namespaces/${namespace}/pods`;
  for (const pod of (await client.json<{ items: Pod[] }>('GET', pods)).items) {
    const isWaiting = claimNamesOf(pod).some((name) => claims.includes(name));
    const isRemade = !['Job', undefined].includes(ownerOf(pod)?.kind);
    if (!retired.has(controllerOf(pod)?.uid) && !(isWaiting && isRemade)) continue;
    const { status } = await client.send('DELETE', `${pods}/${pod.metadata.name}`);
    if (status >= 400 && status !== 404)
      throw new Error(`can't delete pod ${pod.metadata.name}; do so, and run this again`);
  }
}
