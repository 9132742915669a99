// Decides whether a restart may help a compose service that fails its health check, and can't harm it.

import { objectKey } from '../../ids.ts';
import { healthRestartLimits } from '../../limits/health-restarts.ts';
import { isReady, isReadyNode } from '../../objects/conditions.ts';
import { shoalKey } from '../../objects/keys.ts';
import { isActive } from '../../objects/kinds/pod-state.ts';
import { controllerOf, resources } from '../../objects/objects.ts';
import { finishOnSuccessAnnotation, isMarked } from '../../objects/records/projects/compose-annotations.ts';
import {
  failingCheckOf,
  isDatabase,
  isRestartOrdered,
  lastRestartOrderOf,
  mainStatusOf,
  restartsWhenUnhealthy,
  isJobTemplate,
} from '../../objects/records/projects/health-restarts.ts';
import { composeServiceOf } from '../../objects/records/projects/project-runs.ts';
import { hasStrayDatabase } from '../../objects/records/projects/stray-databases.ts';
import type { Deployment, Node, Pod } from '../../objects/types.ts';
import { parseTime } from '../../objects/values/time.ts';
import { createGrouping } from '../grouping.ts';
import { get, list } from '../query.ts';
import type { State } from '../state.ts';
import { recordOf, replicatedClaimsOf } from '../volumes/replicated-volumes.ts';
import { podsOfService, takesConnections } from '../projects/handovers.ts';
import { workloads } from '../../objects/kinds/workloads.ts';
import type { DaemonSet } from '../../objects/kinds/workloads.ts';
import { wantsNoPods } from '../../objects/records/projects/servers.ts';
import { serverWorkloadsIn } from '../projects/servers.ts';

const { waitMsMin, waitMsMax, forgiveMs } = healthRestartLimits;

const failingPods = createGrouping<Pod>(resources.pods, (pod) =>
  isFailingItsCheck(pod) ? ['', pod.metadata.namespace ?? ''] : [],
);

/** Those of all namespaces, unless one is given. */
export const podsFailingTheirChecks = (state: State, namespace = ''): readonly Pod[] =>
  failingPods(state, namespace).values();

/** A node of an earlier release leaves the condition as it finds it, so the container's status must agree. */
export function isFailingItsCheck(pod: Pod): boolean {
  if (failingCheckOf(pod) === null || !isActive(pod) || composeServiceOf(pod) === undefined) return false;
  const status = mainStatusOf(pod);
  return status?.state?.running !== undefined && !status.ready;
}

export function isRestartedWhenUnhealthy(state: State, pod: Pod): boolean {
  const { namespace = '' } = pod.metadata;
  const owner = controllerOf(pod);
  if (owner?.kind === 'DaemonSet') {
    const daemonSet = get(state, objectKey(workloads.daemonSets, namespace, owner.name));
    return daemonSet !== null && restartsWhenUnhealthy(daemonSet);
  }
  const set = get(state, objectKey(resources.replicaSets, namespace, controllerOf(pod)?.name ?? ''));
  const deployment = set && get(state, objectKey(resources.deployments, namespace, controllerOf(set)?.name ?? ''));
  return deployment !== null && restartsWhenUnhealthy(deployment);
}

/** What keeps a failing pod from being restarted, to follow "while". Null if nothing does. */
export function restartObstacle(state: State, pod: Pod): string | null {
  if (hasStrayDatabase(pod)) return 'it keeps a database outside its volumes';
  const node = get<Node>(state, objectKey(resources.nodes, '', pod.spec.nodeName ?? ''));
  if (node === null || !isReadyNode(node)) return 'its node is not ready';
  const stalled = replicatedClaimsOf(state, pod).find(
    ({ spec }) => recordOf(state, spec.volumeName ?? '')?.attachment?.report?.isStalled === true,
  );
  if (stalled !== undefined) return `its volume ${stalled.metadata.name} holds up writes`;
  const unready = unreadyNeighbour(state, pod);
  if (unready !== undefined) return `${unready} is not ready`;
  const oneOff = list<Pod>(state, resources.pods, pod.metadata.namespace).find(isRunningOneOff);
  if (oneOff !== undefined) return `the one-off ${oneOff.metadata.name} runs`;
  return hasRestartedReplica(state, pod) ? 'a replica that was restarted is not ready' : null;
}

/**
 * A one-off service or `shoal compose run` may be a migration, whose locks the check waits for. A scheduled command
 * doesn't count, because one that runs every minute would prevent every restart.
 */
function isRunningOneOff(pod: Pod): boolean {
  if (!isActive(pod)) return false;
  const owner = controllerOf(pod);
  if (owner === null) return pod.metadata.labels?.[shoalKey('one-off')] === 'run';
  return owner.kind === 'Job' && composeServiceOf(pod) !== undefined;
}

/** Another service of the project that is down. `depends_on` isn't asked, since many files leave it out. */
function unreadyNeighbour(state: State, pod: Pod): string | undefined {
  const guest = pod.status?.containerStatuses?.find((status) => status !== mainStatusOf(pod) && !status.ready);
  if (guest !== undefined) return guest.name;
  const others = serverWorkloadsIn(state, pod.metadata.namespace).filter(
    (deployment) => ![undefined, composeServiceOf(pod)].includes(composeServiceOf(deployment)),
  );
  const down = others.find(
    (deployment) =>
      !isJobTemplate(deployment) &&
      !mayHaveFinished(deployment) &&
      !podsOfService(state, deployment).some(takesConnections),
  );
  return down && composeServiceOf(down);
}

/** A server that was stopped is down. A service that has done its work and exited is not. */
function mayHaveFinished(workload: Deployment | DaemonSet): boolean {
  const { template } = workload.spec;
  if (!wantsNoPods(workload) || !isMarked(template, finishOnSuccessAnnotation)) return false;
  return template.spec.containers.every(({ image, readinessProbe }) => !readinessProbe && !isDatabase(image, []));
}

/** Replicas go one at a time. If all fail, the cause may be outside the project, and the first shows if a restart helps. */
function hasRestartedReplica(state: State, pod: Pod): boolean {
  const others = podsOfService(state, pod).filter((other) => other !== pod && isActive(other));
  if (others.some(isRestartOrdered)) return true;
  const isStarting = (other: Pod): boolean => lastRestartOrderOf(other) !== null && !isFailingItsCheck(other);
  return !others.some(isReady) && others.some(isStarting);
}

/** How many restarts in a row came before this spell of failures. */
export function restartsInARow(pod: Pod): number {
  const startedMs = parseTime(mainStatusOf(pod)?.state?.running?.startedAt) ?? 0;
  const failingSinceMs = parseTime(failingCheckOf(pod)?.lastTransitionTime) ?? 0;
  return failingSinceMs - startedMs >= forgiveMs ? 0 : (lastRestartOrderOf(pod)?.count ?? 0);
}

/** How long the check must fail without an obstacle. */
export const restartWaitMs = (pod: Pod): number => Math.min(waitMsMax, waitMsMin * 2 ** restartsInARow(pod));
