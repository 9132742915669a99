// Judges from its objects how far the rollout of a Deployment or a DaemonSet, or a Job, has got.

import {
  finishOnSuccessAnnotation,
  isFinished,
  isMarked,
  readyPortsOf,
  stoppedReplicasAnnotation,
} from '../../../../cluster/objects/records/projects/compose-annotations.ts';
import { conditionOf, isReady } from '../../../../cluster/objects/conditions.ts';
import { imageWaitCondition, imageWaitReasons } from '../../../../cluster/objects/records/applications/image-wait.ts';
import { isLone } from '../../../../cluster/objects/records/applications/lone-workers.ts';
import { fencedReason } from '../../../../cluster/objects/records/nodes/fencing.ts';
import { endOf } from '../../../../cluster/objects/kinds/job.ts';
import type { Job } from '../../../../cluster/objects/kinds/job.ts';
import { controllerOf } from '../../../../cluster/objects/objects.ts';
import { claimNamesOf } from '../../../../cluster/objects/kinds/storage.ts';
import { isActive, startFailures } from '../../../../cluster/objects/kinds/pod-state.ts';
import type { Deployment, KubeObject, Pod, ReplicaSet } from '../../../../cluster/objects/types.ts';
import { serviceOf, findIn } from './installed.ts';
import { isWorthAwaiting, podsOf } from './stop.ts';
import { isDaemonSet, wantsNoPods } from '../../../../cluster/objects/records/projects/servers.ts';
import type { DaemonSet } from '../../../../cluster/objects/kinds/workloads.ts';
import { isJobTemplate } from '../../../../cluster/objects/records/projects/health-restarts.ts';
import { isOnLostNode } from '../../../../cluster/objects/records/applications/outages.ts';

export interface Verdict {
  /**
   * `unready`: a new container runs, but hasn't passed its check. `stuck`: it can't start, which may pass.
   * `retrying`: it keeps exiting, perhaps until another service is up. `stopping`: only old pods' ends are missing.
   */
  readonly state: 'done' | 'waiting' | 'unready' | 'retrying' | 'stopping' | 'stuck' | 'failed';
  readonly text: string;
  /** The pod that the text is about. */
  readonly pod?: Pod;
  /** For a Job: its container has started. */
  readonly isRunning?: boolean;
  /** For a Deployment: all of its new pods are ready, though not yet for `minReadySeconds`. */
  readonly isReady?: true;
}

/** The first restart is immediate and the second takes 10 s, which lets a program outlast a dependency's start. */
const restartsMax = 3;
/** How long after another service's start a program that counts on being restarted may still be waiting for it. */
const neighbourStartMs = 120_000;
/** A pull is retried after 10 s and 30 s. No health check gets less time either. */
export const patienceMs = 40_000;
/** By exit code. No restart changes these, unless another service is still filling a shared volume. */
const shellErrors = new Map<number | undefined, string>([
  [126, "a command can't be executed"],
  [127, 'a command or a library was not found'],
]);
export const stuckReasons = [...startFailures, 'CreateContainerError', 'RunContainerError'];

export function jobVerdict(job: Job, pods: readonly Pod[]): Verdict {
  const end = endOf(job),
    own = ownedBy(job, pods);
  if (end?.type === 'Complete') return { state: 'done', text: 'completed' };
  const failed = own.findLast(({ status }) => status?.phase === 'Failed');
  if (end !== null)
    return {
      state: 'failed',
      text: (failed && exitOf(failed)) ?? end.message ?? 'it failed',
      ...(failed && { pod: failed }),
    };
  const pod = own.find(isActive);
  return pod === undefined
    ? { state: 'waiting', text: 'starting' }
    : (startOf(pod) ?? { state: 'waiting', text: 'running', pod, isRunning: true });
}

export interface Expectation {
  /** The file asks for restarts. */
  readonly restarts?: boolean | undefined;
  /** It has published ports or domains, so finishing is a failure. */
  readonly serves?: boolean;
  /** The Deployment as it was before. */
  readonly before?: KubeObject | undefined;
  /** The project's pods as they were before. */
  readonly podsBefore?: readonly Pod[];
}

export function rolloutVerdict(
  deployment: Deployment,
  sets: readonly ReplicaSet[],
  pods: readonly Pod[],
  expected: Expectation = {},
): Verdict {
  if (isDaemonSet(deployment)) return daemonVerdict(deployment as KubeObject as DaemonSet, pods, expected);
  const { metadata, spec, status = {} } = deployment;
  const { replicas = 0, updatedReplicas = 0, availableReplicas = 0, observedGeneration = 0 } = status;
  const wanted = spec.replicas ?? 1;
  if (observedGeneration < (metadata.generation ?? 0)) return { state: 'waiting', text: 'starting' };
  if (isJobTemplate(deployment) && wanted === 0) return { state: 'done', text: 'ready to run' };
  const newest = ownedBy(deployment, sets).find((set) => revisionOf(set) === revisionOf(deployment));
  const own = newest === undefined ? [] : ownedBy(newest, pods),
    finished = own.filter(isFinished);
  const hasEnded = wanted === 0 && metadata.annotations?.[stoppedReplicasAnnotation] !== undefined;
  const mustRun = expected.serves === true || replicas > updatedReplicas || replacesLoneWorker(deployment, expected);
  if ((hasEnded || finished.length > 0) && mustRun && own[0])
    return { state: 'failed', text: 'it exited with code 0 instead of serving', pod: finished[0] ?? own[0] };
  if (hasEnded) return { state: 'done', text: 'finished' };
  const running = wanted - finished.length;
  if (running >= 0 && [updatedReplicas, replicas, availableReplicas].every((count) => count === running))
    return { state: 'done', text: running === 0 && wanted > 0 ? 'finished' : `${running} of ${wanted} ready` };
  // Until the images are there, the new pod's lack of room or quota is not what holds the update up.
  const imageWait = conditionOf(status.conditions, imageWaitCondition);
  if (imageWait !== null)
    return { state: imageWait.reason === imageWaitReasons.failed ? 'stuck' : 'waiting', text: imageWait.message ?? '' };
  // The Deployment's own condition may be that of an earlier template, which lasts until the new pods are ready.
  const refusal = conditionOf(newest?.status?.conditions, 'ReplicaFailure');
  if (refusal?.status === 'True') return { state: 'stuck', text: refusal.message ?? "its pods can't be created" };
  const fresh = own.filter(isActive);
  const text = `${fresh.length} of ${wanted} updated`;
  const isComplete = fresh.length >= Math.max(1, wanted);
  return worstOf(fresh, pods, expected) ?? { state: 'waiting', text, ...(isComplete && { isReady: true }) };
}

/** The verdict on the new pod that is furthest from being ready, if any isn't. */
function worstOf(fresh: readonly Pod[], pods: readonly Pod[], { restarts }: Expectation): Verdict | undefined {
  const neighboursOf = (own: Pod): Pod[] =>
    restarts === true ? pods.filter((pod) => isActive(pod) && serviceOf(pod) !== serviceOf(own)) : [];
  const verdicts = fresh.filter((pod) => !isReady(pod)).map((pod) => podVerdict(pod, neighboursOf(pod)));
  return verdicts.find(({ state }) => state === 'failed') ?? verdicts[0];
}

/** A node that is down gets its new pod when it returns, and holds up no deployment. */
function daemonVerdict(set: DaemonSet, pods: readonly Pod[], expected: Expectation): Verdict {
  const { metadata, status } = set;
  if (status === undefined || (status.observedGeneration ?? 0) < (metadata.generation ?? 0))
    return { state: 'waiting', text: 'starting' };
  const {
    desiredNumberScheduled: wanted,
    updatedNumberScheduled: updated = 0,
    numberAvailable: available = 0,
  } = status;
  if (wanted === 0 && !wantsNoPods(set)) return { state: 'stuck', text: 'no node that is ready meets its constraints' };
  if (updated === wanted && available === wanted) return { state: 'done', text: `${wanted} of ${wanted} ready` };
  // The update is about to replace an old pod that fails, so that one says nothing about the new version.
  const old = expected.before?.metadata.generation === metadata.generation ? [] : (expected.podsBefore ?? []);
  const fresh = ownedBy(set, pods).filter(
    (pod) => isActive(pod) && !isOnLostNode(pod) && findIn(old, pod) === undefined,
  );
  return worstOf(fresh, pods, expected) ?? { state: 'waiting', text: `${updated} of ${wanted} updated` };
}

/** Its old pod was working, and has already stopped for the new one. */
const replacesLoneWorker = (deployment: Deployment, { before }: Expectation): boolean =>
  before !== undefined &&
  isLone(deployment) &&
  ((before as Deployment).status?.availableReplicas ?? 0) > 0 &&
  revisionOf(before) !== revisionOf(deployment);

/** A Deployment's status leaves out pods that are stopping, but those still run the old code, and may write. */
export function withOldPods(verdict: Verdict, deployment: Deployment, pods: readonly Pod[]): Verdict {
  const pod = podsOf(deployment, pods).find(
    (each) => each.metadata.deletionTimestamp !== undefined && isWorthAwaiting(each),
  );
  if (verdict.state !== 'done' || pod === undefined) return verdict;
  return {
    state: 'stopping',
    text: `${verdict.text}, but an old pod on ${pod.spec.nodeName} has not stopped yet`,
    pod,
  };
}

const revisionOf = ({ metadata }: KubeObject): string | undefined =>
  metadata.annotations?.['deployment.kubernetes.io/revision'];

const ownedBy = <T extends KubeObject>(owner: KubeObject, objects: readonly T[]): T[] =>
  objects.filter((each) => controllerOf(each)?.uid === owner.metadata.uid);

type ContainerStatus = NonNullable<NonNullable<Pod['status']>['containerStatuses']>[number];

/** The container that holds the pod up. Services that share a network have one each. */
export function laggardOf({ status }: { readonly status?: Pod['status'] | undefined }): ContainerStatus | undefined {
  const all = status?.containerStatuses ?? [],
    unready = all.filter(({ ready }) => !ready);
  return unready.find(({ restartCount }) => restartCount > 0) ?? unready[0] ?? all[0];
}

function podVerdict(pod: Pod, neighbours: readonly Pod[]): Verdict {
  const { restartCount = 0, ready, state, lastState } = laggardOf(pod) ?? {};
  // Only the leader marks a pod as not ready whose container is, and it does so when the node is lost.
  if (ready === true)
    return { state: 'waiting', text: `its node ${pod.spec.nodeName} is not ready; see \`shoal status\``, pod };
  const exit = exitOf(pod);
  if (exit !== undefined && state?.running === undefined) {
    if ((state?.terminated ?? lastState?.terminated)?.reason === fencedReason)
      return { state: 'waiting', text: `${exit}; restarting`, pod };
    const end = terminationOf(pod);
    const shellError = shellErrors.get(end?.exitCode);
    if (shellError !== undefined && !neighbours.some((other) => sharesClaim(pod, other)))
      return { state: 'failed', text: `${exit}, which means that ${shellError}`, pod };
    const hasSucceeded = end?.exitCode === 0 && end.reason !== 'OOMKilled';
    const mayFinish = hasSucceeded && isMarked(pod, finishOnSuccessAnnotation);
    if (restartCount + 1 < restartsMax)
      return { state: 'waiting', text: mayFinish ? exit : `${exit}, restarting`, pod };
    const exitedMs = Date.parse((state?.terminated ?? lastState?.terminated)?.finishedAt ?? '');
    const young = neighbours.find(({ status }) => !(exitedMs - Date.parse(status?.startTime ?? '') > neighbourStartMs));
    if (young !== undefined)
      return {
        state: 'retrying',
        text: `${exit}, ${restartCount + 1} times; it may be waiting for ${serviceOf(young) ?? young.metadata.name}`,
        pod,
      };
    const hint = hasSucceeded ? '; if it is meant to end, set restart: "no"' : '';
    return { state: 'failed', text: `${exit}, ${restartCount + 1} times${hint}`, pod };
  }
  const port = pod.spec.containers.find(({ name }) => name === laggardOf(pod)?.name)?.readinessProbe?.tcpSocket?.port;
  const ports = [port, ...readyPortsOf(pod)].join(' or ');
  const text = port === undefined ? 'it has not passed its health check' : `it does not listen on port ${ports}`;
  return startOf(pod) ?? { state: 'unready', text, pod };
}

const sharesClaim = (pod: Pod, other: Pod): boolean =>
  claimNamesOf(pod).some((name) => claimNamesOf(other).includes(name));

export function terminationOf({ status }: Pod): NonNullable<ContainerStatus['state']>['terminated'] {
  const { state, lastState } = laggardOf({ status }) ?? {};
  const failedInit = status?.initContainerStatuses
    ?.map((each) => each.state?.terminated)
    .find((each) => each?.exitCode);
  return state?.terminated ?? lastState?.terminated ?? failedInit;
}

export function exitOf(pod: Pod): string | undefined {
  const end = terminationOf(pod);
  if (end === undefined) return undefined;
  if (end.reason === fencedReason) return `it was fenced: ${end.message}`;
  if (end.reason === 'OOMKilled') return 'it ran out of memory';
  return `it exited with code ${end.exitCode}${end.message ? ` (${end.message.trim()})` : ''}`;
}

/** Null once its container runs. */
function startOf(pod: Pod): Verdict | null {
  const scheduled = conditionOf(pod.status?.conditions, 'PodScheduled');
  if (scheduled?.status === 'False') return { state: 'waiting', text: scheduled.message ?? 'waiting for a node', pod };
  const { running, terminated, waiting } = laggardOf(pod)?.state ?? {};
  if (running !== undefined || terminated !== undefined) return null;
  return {
    state: stuckReasons.includes(waiting?.reason ?? '') ? 'stuck' : 'waiting',
    text: waiting?.message || 'starting',
    pod,
  };
}
