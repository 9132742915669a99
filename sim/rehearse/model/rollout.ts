// Plays the rollouts that changed templates cause, with the old pods still in the way.

import { boundsOf } from '../../../actors/leader/controllers/deployment/rolling.ts';
import { isReady } from '../../../cluster/objects/conditions.ts';
import { numberAt, textAt } from '../../../cluster/objects/fields.ts';
import { withFastFailover } from '../../../cluster/objects/outages.ts';
import type { SchedulingPolicy } from '../../../cluster/objects/scheduling-policy.ts';
import type { Deployment, Pod, PodTemplateSpec } from '../../../cluster/objects/types.ts';
import { newStatefulPod, ordinalOf } from '../../../actors/leader/controllers/statefulset/identity.ts';
import type { StatefulSet } from '../../../cluster/objects/workloads.ts';
import { applicationId } from '../../scenario/runner/applications.ts';
import type { Workload } from '../../scenario/runner/applications.ts';
import { ownersAmong } from '../copy/owners.ts';
import type { Snapshot } from '../copy/types.ts';
import { createAdmission } from './admission.ts';
import { boundTo, firstReplica, namingContext, replacementOf, running } from './new-pods.ts';
import { Placer } from './placer.ts';
import { Quotas } from './quotas.ts';
import { attachmentCheck } from './volumes.ts';

export interface RolledOut {
  readonly snapshot: Snapshot;
  /** Why an application's rollout does harm or doesn't finish, by its id. */
  readonly troubles: ReadonlyMap<string, string>;
}

/** The snapshot has the new templates of the applications `ids`, and their old pods. */
export function rollOut(snapshot: Snapshot, policy: SchedulingPolicy, ids: ReadonlySet<string>): RolledOut {
  const { objects, platform, timings } = snapshot;
  const ownerOf = ownersAmong(objects.workloads);
  const placer = new Placer(snapshot, policy);
  const quotas = new Quotas(objects.limits, objects.pods);
  const admit = createAdmission(snapshot);
  const attachedElsewhere = attachmentCheck(objects.foundation, placer.view);
  const context = namingContext('u');
  const pods = new Set(objects.pods);
  const workloads = objects.workloads.filter((each) => ownerOf(each).workload === each || !ids.has(ownerOf(each).id));

  /** Returns why the pod doesn't start, or null. */
  function start(wanted: Pod): string | null {
    const pod = admit(wanted);
    if (typeof pod === 'string') return pod;
    const decision = placer.decide(pod);
    if (decision.node === null) return decision.message;
    const started = running(boundTo(pod, decision.node), true);
    const claim = attachedElsewhere(started);
    const refusal = claim === undefined ? quotas.refusal(pod) : `its claim ${claim} is attached to another node`;
    if (refusal !== null) return refusal;
    placer.put(started);
    quotas.count(started, 1);
    pods.add(started);
    return null;
  }

  function stop(pod: Pod): void {
    placer.remove(pod);
    quotas.count(pod, -1);
    pods.delete(pod);
  }

  function rollDeployment(workload: Workload, old: Pod[], least: number): string | null {
    if (textAt(workload, 'spec.strategy.type') === 'Recreate') return 'would stop all its pods at once';
    const replicas = workload.spec.replicas ?? 1;
    const { maxSurge, maxUnavailable } = boundsOf(workload as Deployment);
    const { pod, sets } = firstReplica(workload, context);
    const template = workload.spec.template as PodTemplateSpec;
    const first = platform === 'shoal' ? withFastFailover(pod, template, timings.tolerationSeconds) : pod;
    workloads.push(...sets);
    for (let started = 0; started < replicas || old.length > 0;) {
      const before = started - old.length;
      // The controller stops what it may at once, but the scheduler sees the first new pods while those still run.
      const ready = started + old.filter(isReady).length;
      const stopping = old.splice(0, Math.max(0, old.length + started - (replicas - maxUnavailable)));
      if (ready - stopping.filter(isReady).length < Math.min(ready, least)) return 'would stop pods that it needs';
      let obstacle: string | null = null;
      const startMore = (): void => {
        while (started < replicas && started + old.length < replicas + maxSurge) {
          obstacle = start(replacementOf(first, workload, context));
          if (obstacle !== null) return;
          started += 1;
        }
      };
      startMore();
      stopping.forEach(stop);
      startMore();
      if (started - old.length === before) return `would never finish: ${obstacle}`;
    }
    return null;
  }

  function rollStatefulSet(set: StatefulSet, old: Pod[], least: number): string | null {
    if (old.filter(isReady).length <= least) return 'would stop pods that it needs';
    const version = { name: textAt(set, 'status.updateRevision'), template: set.spec.template };
    for (const pod of old.toSorted((a, b) => (ordinalOf(set, b) ?? 0) - (ordinalOf(set, a) ?? 0))) {
      stop(pod);
      const obstacle = start(newStatefulPod(set, ordinalOf(set, pod) ?? 0, version, context));
      if (obstacle !== null) return `would never finish: ${obstacle}`;
    }
    return null;
  }

  const troubles = new Map<string, string>();
  for (const workload of objects.workloads.filter((each) => ids.has(applicationId(each)))) {
    const id = applicationId(workload);
    const old = objects.pods
      .filter((pod) => ownerOf(pod).id === id)
      .sort((a, b) => Number(isReady(a)) - Number(isReady(b)));
    const least = snapshot.applications.find((each) => each.id === id)?.needs?.replicas ?? 1;
    const trouble = !rollsByItself(workload)
      ? "wouldn't reach the pods that run"
      : workload.kind === 'StatefulSet'
        ? rollStatefulSet(workload as StatefulSet, old, least)
        : rollDeployment(workload, old, least);
    if (trouble !== null) troubles.set(id, trouble);
  }
  return { snapshot: { ...snapshot, objects: { ...objects, pods: [...pods], workloads } }, troubles };
}

const rollsByItself = (workload: Workload): boolean =>
  workload.kind === 'Deployment'
    ? (workload as Deployment).spec.paused !== true
    : workload.kind === 'StatefulSet' &&
      textAt(workload, 'spec.updateStrategy.type') !== 'OnDelete' &&
      !numberAt(workload, 'spec.updateStrategy.rollingUpdate.partition');
