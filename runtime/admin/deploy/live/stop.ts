// Stops a Deployment, a DaemonSet or a Job, and waits until nothing of it can write to a volume any more.

import { stoppedReplicasAnnotation } from '../../../../cluster/objects/records/projects/compose-annotations.ts';
import { controllerOf } from '../../../../cluster/objects/objects.ts';
import type { Deployment, KubeObject, Pod, ReplicaSet } from '../../../../cluster/objects/types.ts';
import type { Client } from '../../../../sdk/client.ts';
import { podKind, replicaSetKind } from './installed.ts';
import { untilChanged, watchOf } from './watching.ts';
import type { Watched } from './watching.ts';
import { serviceLabel } from '../translate/context.ts';
import type { Manifest } from '../translate/context.ts';
import { withNotedLimits } from '../translate/process-limits.ts';
import { isDaemonSet, suspendedKey, wantsNoPods } from '../../../../cluster/objects/records/projects/servers.ts';
import { numberAt } from '../../../../cluster/objects/fields.ts';
import { isOnLostNode } from '../../../../cluster/objects/records/applications/outages.ts';

/**
 * A Deployment is scaled to 0 and remembers its replicas. A DaemonSet selects no node. A Job is deleted. Safe to
 * repeat. `waiting` hears of each check that finds a pod still there.
 */
export async function stopWorkload(
  client: Client,
  workload: Manifest | KubeObject,
  timeoutMs = 10 * 60_000,
  waiting?: (waitedMs: number, pod: Pod) => void,
): Promise<void> {
  const { name, namespace } = workload.metadata;
  if (workload.kind === 'Job') await client.delete(workload);
  else if (isDaemonSet(workload)) await stopDaemonSet(client, workload);
  else {
    const live = await client.get<Deployment>(workload),
      replicas = live?.spec.replicas ?? 1;
    const annotations = { [stoppedReplicasAnnotation]: `${replicas}` };
    if (live !== null && replicas > 0)
      await client.patch(workload, { metadata: { annotations }, spec: { replicas: 0 } });
  }
  await untilChanged(client, partsOf(workload), { pollMs: 300 }, async (waitedMs) => {
    // A ReplicaSet that hasn't been scaled down yet could still create a pod.
    const { items: sets } = await client.list<ReplicaSet>(replicaSetKind, { namespace });
    const isScaling = sets.some(
      (set) =>
        workload.kind === 'Deployment' &&
        controllerOf(set)?.name === name &&
        (set.spec.replicas !== 0 || (set.status?.observedGeneration ?? 0) < (set.metadata.generation ?? 0)),
    );
    const mayCreate = isDaemonSet(workload) && !isObserved(await client.get(workload));
    const left = podsOf(workload, (await client.list<Pod>(podKind, { namespace })).items).find(isWorthAwaiting);
    if (!isScaling && !mayCreate && left === undefined) return true;
    if (left !== undefined) waiting?.(waitedMs(), left);
    if (waitedMs() <= timeoutMs) return false;
    throw new Error(
      `${name} has not stopped${left?.spec.nodeName ? ` on ${left.spec.nodeName}` : ''}; see \`shoal status\`, and try again`,
    );
  });
}

/** The objects whose changes tell that a workload has started or stopped. */
export function partsOf(workload: Manifest | KubeObject): Watched[] {
  const { namespace, labels } = workload.metadata;
  const service = labels?.[serviceLabel];
  const labelSelector = service === undefined ? undefined : `${serviceLabel}=${service}`;
  return [watchOf(workload), { ...podKind, namespace, labelSelector }];
}

async function stopDaemonSet(client: Client, workload: Manifest | KubeObject): Promise<void> {
  const live = await client.get(workload);
  if (live !== null && !wantsNoPods(live)) await client.patch(workload, selecting('true'));
}

const selecting = (value: string | null): object => ({
  spec: { template: { spec: { nodeSelector: { [suspendedKey]: value } } } },
});

const isObserved = (workload: KubeObject | null): boolean =>
  (numberAt(workload, 'status.observedGeneration') ?? 0) >= (workload?.metadata.generation ?? 0);

/** Runs a Deployment or a DaemonSet again that was stopped or has finished. `hasNoReplicas`: it is meant to stay at 0. */
export async function startWorkload(client: Client, deployment: Deployment, hasNoReplicas = false): Promise<void> {
  if (isDaemonSet(deployment)) {
    if (wantsNoPods(deployment)) await client.patch(deployment, selecting(null));
    return;
  }
  await deleteFinishedPods(client, deployment);
  const replicas = stoppedReplicasOf(deployment);
  if (replicas === undefined) return;
  // Apply any process limits that were deferred until a restart.
  const limited = withNotedLimits(deployment);
  const limits = limited === deployment ? {} : { template: { metadata: limited.spec.template.metadata } };
  const spec = deployment.spec.replicas === 0 && !hasNoReplicas ? { replicas: Number(replicas), ...limits } : {};
  await client.patch(deployment, {
    metadata: { annotations: { [stoppedReplicasAnnotation]: null, [suspendedKey]: null } },
    spec,
  });
}

/** What it had before it was stopped, or restored as a copy. */
export const stoppedReplicasOf = ({ metadata: { annotations } }: KubeObject): string | undefined =>
  annotations?.[stoppedReplicasAnnotation] ?? annotations?.[suspendedKey];

/** Deletes a workload's finished pods, so that their replicas run again. */
export async function deleteFinishedPods(client: Client, workload: Manifest | KubeObject): Promise<void> {
  const { items } = await client.list<Pod>(podKind, { namespace: workload.metadata.namespace });
  for (const pod of podsOf(workload, items)) if (pod.status?.phase === 'Succeeded') await client.delete(pod);
}

export const mayRun = ({ status }: Pod): boolean => status?.phase !== 'Succeeded' && status?.phase !== 'Failed';

/**
 * Whether a command must wait for the pod to end. A global service has a pod on every node that is down, which ends when
 * that returns. Its only claims are NFS exports, which `compose data` refuses to replace.
 */
export const isWorthAwaiting = (pod: Pod): boolean =>
  mayRun(pod) && !(isDaemonSet(controllerOf(pod)) && isOnLostNode(pod));

/** Goes by names, so that it also finds the pods of a workload that has just been deleted. */
export function podsOf({ kind, metadata: { name } }: Manifest | KubeObject, pods: readonly Pod[]): Pod[] {
  return pods.filter((pod) => {
    const owner = controllerOf(pod);
    return kind === 'Job' || kind === 'DaemonSet'
      ? owner?.kind === kind && owner.name === name
      : owner?.kind === 'ReplicaSet' && owner.name.replace(/-[^-]*$/, '') === name;
  });
}
