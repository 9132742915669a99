// Pods that end, as a kubelet tells of it, and the Jobs that they are of, in a word; for `leader-world`.

import type { Job } from '../../../../cluster/objects/kinds/job.ts';
import { deleteOp, resources, updateOp } from '../../../../cluster/objects/objects.ts';
import { rfc3339 } from '../../../../cluster/objects/values/time.ts';
import type { KubeObject, Pod } from '../../../../cluster/objects/types.ts';
import { list } from '../../../../cluster/state/query.ts';
import type { Op } from '../../../../cluster/state/types.ts';
import { isActive, isEnded } from '../../../../cluster/objects/kinds/pod-state.ts';
import type { World } from './leader-world.ts';

/** The first pod that goes on and is named so, or whose name begins so. */
function podNamed(world: World, name: string): Pod | null {
  return list<Pod>(world.state, resources.pods, 'default')
    .find((pod) => pod.metadata.name.startsWith(name) && isActive(pod)) ?? null;
}

export const fullName = (world: World, name: string): string => podNamed(world, name)?.metadata.name ?? name;

/** All containers of the pod end with this code, or have been started again so often. */
export function exitPod(world: World, name: string, exitCode: number, restarts = 0): void {
  const pod = podNamed(world, name), finishedAt = rfc3339(world.services.wallMs());
  if (pod === null) throw new Error(`no pod ${name} that goes on`);
  const state = restarts > 0 ? { running: { startedAt: finishedAt } }
    : { terminated: { exitCode, finishedAt, reason: exitCode === 0 ? 'Completed' : 'Error' } };
  const containerStatuses = pod.spec.containers.map((container) => ({
    name: container.name, image: '', imageID: '', ready: false, restartCount: restarts, state,
  }));
  const phase = restarts > 0 ? 'Running' : exitCode === 0 ? 'Succeeded' : 'Failed';
  const conditions = (pod.status?.conditions ?? []).filter(({ type }) => type !== 'Ready');
  const status = { ...pod.status, phase, conditions, containerStatuses } as const;
  world.write([updateOp(resources.pods, pod, { ...pod, status })]);
}

/** Of one that was deleted nothing runs any more: it goes, or waits for its finalizers. */
export function stopPod(pod: Pod): Op {
  if ((pod.metadata.finalizers ?? []).length === 0) return deleteOp(resources.pods, pod);
  const metadata = { ...pod.metadata, deletionGracePeriodSeconds: 0 };
  const status = isEnded(pod) ? pod.status : { ...pod.status, phase: 'Failed' as const };
  return updateOp(resources.pods, pod, { ...pod, metadata, ...status === undefined ? {} : { status } });
}

export function jobDetails(object: KubeObject): readonly string[] {
  const { status = {} } = object as Job;
  const { active = 0, ready, terminating = 0, succeeded = 0, failed = 0, conditions = [] } = status;
  if (ready === undefined) return [];
  return [
    `active=${active}${ready > 0 ? ` ready=${ready}` : ''}`,
    ...Object.entries({ terminating, succeeded, failed })
      .flatMap(([name, count]) => count > 0 ? [`${name}=${count}`] : []),
    ...status.completedIndexes === undefined ? [] : [`done=${status.completedIndexes}`],
    ...(status.failedIndexes ?? '') === '' ? [] : [`lost=${status.failedIndexes}`],
    ...conditions.map(({ type, status: held, reason }) => `${type}=${held === 'True' ? '' : 'No/'}${reason}`),
  ];
}
