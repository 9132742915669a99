// Stops a Deployment or a Job, and waits until nothing of it can write to a volume any more.

import { stoppedReplicasAnnotation } from '../../../../cluster/objects/records/projects/compose-annotations.ts';
import { controllerOf } from '../../../../cluster/objects/objects.ts';
import type { Deployment, KubeObject, Pod, ReplicaSet } from '../../../../cluster/objects/types.ts';
import type { Client } from '../../../../sdk/client.ts';
import { until } from '../../../client/waiting.ts';
import { podKind, replicaSetKind } from './installed.ts';
import type { Manifest } from '../translate/context.ts';
import { withNotedLimits } from '../translate/process-limits.ts';
import { shoalKey } from '../../../../cluster/objects/keys.ts';

/** A Deployment is scaled to 0 and remembers its replicas. A Job is deleted. Safe to repeat. */
export async function stopWorkload(
  client: Client,
  workload: Manifest | KubeObject,
  timeoutMs = 10 * 60_000,
): Promise<void> {
  const { name, namespace } = workload.metadata;
  if (workload.kind === 'Job') await client.delete(workload);
  else {
    const live = await client.get<Deployment>(workload),
      replicas = live?.spec.replicas ?? 1;
    const annotations = { [stoppedReplicasAnnotation]: `${replicas}` };
    if (live !== null && replicas > 0)
      await client.patch(workload, { metadata: { annotations }, spec: { replicas: 0 } });
  }
  await until({ pollMs: 300 }, async (waitedMs) => {
    // A ReplicaSet that hasn't been scaled down yet could still create a pod.
    const { items: sets } = await client.list<ReplicaSet>(replicaSetKind, { namespace });
    const isScaling = sets.some(
      (set) =>
        workload.kind === 'Deployment' &&
        controllerOf(set)?.name === name &&
        (set.spec.replicas !== 0 || (set.status?.observedGeneration ?? 0) < (set.metadata.generation ?? 0)),
    );
    const left = podsOf(workload, (await client.list<Pod>(podKind, { namespace })).items).find(mayRun);
    if (!isScaling && left === undefined) return true;
    if (waitedMs() <= timeoutMs) return false;
    throw new Error(
      `${name} has not stopped${left?.spec.nodeName ? ` on ${left.spec.nodeName}` : ''}; see \`shoal status\`, and try again`,
    );
  });
}

/** Runs a Deployment again that was stopped or has finished. `hasNoReplicas`: it is meant to stay at 0. */
export async function startWorkload(client: Client, deployment: Deployment, hasNoReplicas = false): Promise<void> {
  await deleteFinishedPods(client, deployment);
  const replicas = stoppedReplicasOf(deployment);
  if (replicas === undefined) return;
  // Apply any process limits that were deferred until a restart.
  const limited = withNotedLimits(deployment);
  const limits = limited === deployment ? {} : { template: { metadata: limited.spec.template.metadata } };
  const spec = deployment.spec.replicas === 0 && !hasNoReplicas ? { replicas: Number(replicas), ...limits } : {};
  await client.patch(deployment, {
    metadata: { annotations: { [stoppedReplicasAnnotation]: null, [shoalKey('suspended')]: null } },
    spec,
  });
}

/** What it had before it was stopped, or restored as a copy. */
export const stoppedReplicasOf = ({ metadata: { annotations } }: KubeObject): string | undefined =>
  annotations?.[stoppedReplicasAnnotation] ?? annotations?.[shoalKey('suspended')];

/** Deletes a workload's finished pods, so that their replicas run again. */
export async function deleteFinishedPods(client: Client, workload: Manifest | KubeObject): Promise<void> {
  const { items } = await client.list<Pod>(podKind, { namespace: workload.metadata.namespace });
  for (const pod of podsOf(workload, items)) if (pod.status?.phase === 'Succeeded') await client.delete(pod);
}

export const mayRun = ({ status }: Pod): boolean => status?.phase !== 'Succeeded' && status?.phase !== 'Failed';

/** Goes by names, so that it also finds the pods of a workload that has just been deleted. */
export function podsOf({ kind, metadata: { name } }: Manifest | KubeObject, pods: readonly Pod[]): Pod[] {
  return pods.filter((pod) => {
    const owner = controllerOf(pod);
    return kind === 'Job'
      ? owner?.kind === 'Job' && owner.name === name
      : owner?.kind === 'ReplicaSet' && owner.name.replace(/-[^-]*$/, '') === name;
  });
}
