// CronJobs that keep failing, and applications that leak, crash in a loop, keep being fenced, flap, have too few ready
// pods, or are stuck in a rollout. Only the first of these problems is reported for each.

import type { ResourceName } from '../../../../cluster/ids.ts';
import { dashboardLimits } from '../../../../cluster/limits/dashboard.ts';
import { kubeletLimits } from '../../../../cluster/limits/kubelet.ts';
import { nodeLostCondition, conditionOf, isReady, isReadyNode } from '../../../../cluster/objects/conditions.ts';
import { listAt, numberAt, textAt } from '../../../../cluster/objects/fields.ts';
import { claimNamesOf, storage } from '../../../../cluster/objects/kinds/storage.ts';
import { controllerOf, resources } from '../../../../cluster/objects/objects.ts';
import { isActive, isEnded } from '../../../../cluster/objects/kinds/pod-state.ts';
import { fencedReason } from '../../../../cluster/objects/records/nodes/fencing.ts';
import { isReplaced, isRestarting } from '../../../../cluster/objects/records/applications/outages.ts';
import { isAhead, parseTime } from '../../../../cluster/objects/values/time.ts';
import type { Condition, ContainerStatus, KubeObject, Pod, Service } from '../../../../cluster/objects/types.ts';
import { workloads } from '../../../../cluster/objects/kinds/workloads.ts';
import { podsToBlame } from '../../../../cluster/protocol/dashboard.ts';
import { namespaceNamed } from '../../../../cluster/state/projects/previews.ts';
import { dependents, list } from '../../../../cluster/state/query.ts';
import type { State } from '../../../../cluster/state/state.ts';
import type { Failures } from '../../../core/failures.ts';
import { attempt } from '../../../core/supervisor.ts';
import type { Problem } from '../../../peer/status.ts';
import type { ApplicationHistory } from './application-history.ts';
import { podCause, workloadCause } from './causes.ts';
import { cronJobFailure } from './cron-job-failure.ts';
import {
  applicationOf,
  needsIn,
  servingWorkloads,
  subjectOf,
  workloadOf,
} from '../../../../cluster/state/applications/applications.ts';
import type { ServingWorkload } from '../../../../cluster/state/applications/applications.ts';
import { groupKindOf, isBuiltIn } from '../../../../cluster/objects/kinds/applications.ts';
import { replicasToServe } from '../../../../cluster/objects/kinds/needs.ts';
import type { WorkloadName } from '../../../../cluster/objects/kinds/applications.ts';
import { emptyServicesOf } from './empty-services.ts';
import { electionBehind } from './leader-services.ts';
import { leakProblems } from '../memory/leak-problems.ts';
import { nodeOf } from '../nodes/member-nodes.ts';
import { isLoadFailure } from './load-failure.ts';
import { restartOutlook } from './restart-outlook.ts';
import { createSubset } from '../../../../cluster/state/grouping.ts';
import { finish, mapEach } from '../../../core/scan.ts';
import type { Scan } from '../../../core/scan.ts';

/** How long pods may take to start before their application counts as down. */
const startMs = 60_000;
/** A Deployment's default deadline, for the kinds that have none. */
const progressDeadlineMs = 600_000;
/** A container that runs again is still in its loop if it has restarted this often, and has run for less than this. */
const loop = { restartsMin: 3, runMsMin: 30_000 };

const services: readonly ResourceName[] = [resources.deployments, workloads.statefulSets, workloads.daemonSets];
/** The kinds that `outage()` checks, even while they have no pods. */
const serviceKinds = new Set(['apps/Deployment', 'apps/StatefulSet', 'apps/DaemonSet']);

export const applicationProblems = (...given: Parameters<typeof scanApplications>): Problem[] =>
  finish(scanApplications(...given));

/** Finds the applications' problems. It may be paused at each `yield`, while the state moves on. */
export function* scanApplications(
  state: State,
  nowMs: number,
  failures?: Failures,
  history?: ApplicationHistory,
): Scan<Problem[]> {
  function* from<T extends KubeObject>(objects: readonly T[], find: (object: T) => Problem | null): Scan<Problem[]> {
    const found = yield* mapEach(objects, (object) => {
      const key = `${object.kind} ${object.metadata.namespace}/${object.metadata.name}`;
      return attempt({ failures }, { name: 'status', key, object: () => object }, () => find(object));
    });
    return found.flatMap((each) => each ?? []);
  }
  const restarted = restartedPods(state).values();
  const ailing = new Map((yield* ailingWorkloads(state, nowMs)).map((each) => [each.pods[0], each]));
  const builtIn = services.flatMap((resource) => list(state, resource));
  const all = [
    ...(yield* from(list(state, resources.cronJobs), (cronJob) => {
      const text = cronJobFailure(state, cronJob, nowMs, history?.lastFailedJob(cronJob));
      return text === null ? null : problem('CronJobFailing', named(cronJob), text);
    })),
    ...leakProblems(state, nowMs),
    ...(yield* from(restarted, (pod) => crashLoop(state, pod, nowMs))),
    ...(history?.fencedAgain(state, nowMs) ?? []).map(({ pod, cause }) => fenced(state, pod, cause)),
    ...(yield* from(history?.flappingPods(state, nowMs) ?? [], (pod) => flapping(state, pod))),
    ...(history?.evictedAgain(state, nowMs) ?? []).map(({ pod, cause }) => evicted(state, pod, cause)),
    ...(yield* from(builtIn, (workload) => outage(state, workload, nowMs))),
    ...(yield* from([...ailing.keys()], (pod) => {
      const each = ailing.get(pod) as AilingWorkload;
      return shortage(state, each, nowMs) ?? missingRole(state, each);
    })),
    ...workloadsLackingPods(state, nowMs).flatMap((each) =>
      finish(from([each.pods[0]], () => missingRole(state, { ...each, down: [] }))),
    ),
    ...(yield* from(list<Service>(state, resources.services), (service) => missingLeader(state, service, nowMs))),
    ...(yield* from(builtIn, (workload) => stuckRollout(state, workload, nowMs))),
  ];
  // A namespace that is being deleted loses its pods before its workloads.
  const wanted = all.filter(({ namespace = '' }) => !namespaceNamed(state, namespace)?.metadata.deletionTimestamp);
  return [...Map.groupBy(wanted, ({ subject }) => subject).values()].flatMap(firstProblemOf);
}

/** The first of one workload's problems. It also names the other pods that have it. */
function firstProblemOf([first, ...others]: readonly Problem[]): Problem[] {
  if (first === undefined) return [];
  const otherPods = others.filter(({ reason }) => reason === first.reason).flatMap(podsToBlame);
  if (first.culprit === undefined || otherPods.length === 0) return [first];
  return [{ ...first, culprit: { ...first.culprit, otherPods: otherPods.slice(0, dashboardLimits.otherCulpritsMax) } }];
}

const containersOf = ({ status }: Pod): readonly ContainerStatus[] => [
  ...(status?.initContainerStatuses ?? []),
  ...(status?.containerStatuses ?? []),
];

const hasEnded = ({ lastState }: ContainerStatus): boolean => lastState?.terminated !== undefined;

const restartedPods = createSubset<Pod>(resources.pods, (pod) => isActive(pod) && containersOf(pod).some(hasEnded));

function crashLoop(state: State, pod: Pod, nowMs: number): Problem | null {
  const container = containersOf(pod).find(
    (each) =>
      isLooping(each, nowMs) &&
      !endedWithHost(state, pod, each) &&
      !wasRestartedByOperator(state, pod, each) &&
      !endedWhileCutOff(state, pod, each),
  );
  if (container === undefined) return null;
  const { namespace, name } = pod.metadata;
  const end = container.state?.terminated ?? container.lastState?.terminated;
  const [how, fix] =
    end?.reason === 'OOMKilled'
      ? ['ran out of memory', 'Raise its memory limit, or see']
      : [`exited with code ${end?.exitCode}`, 'See'];
  const text =
    `is crashing in a loop: container ${container.name} ${how}. ` +
    `${fix} \`kubectl logs -n ${namespace} ${name} -c ${container.name} --previous\`.` +
    damageHint(pod, end);
  return podProblem('CrashLoop', state, pod, text, container.name);
}

/** runc exits with 255 if it can't execute the program. Only Docker's classic store lets a node find the damage itself. */
function damageHint({ spec }: Pod, end: NonNullable<ContainerStatus['state']>['terminated']): string {
  const failedAtOnce = end?.exitCode === 255 && end.startedAt === end.finishedAt;
  if (!failedAtOnce && !isLoadFailure(end?.message ?? '')) return '';
  return (
    ` If its program or a library fails to load only on ${spec.nodeName}, a power cut may have damaged the image there: ` +
    'drain that node, and remove the image with `docker rmi` or `crictl rmi`.'
  );
}

/** A shutdown or a boot ends the sandbox with the container, which a crash doesn't. */
function endedWithHost(state: State, pod: Pod, container: ContainerStatus): boolean {
  if (container.state?.waiting !== undefined) return false;
  const node = nodeOf(state, pod.spec.nodeName ?? '');
  const sandbox = conditionOf(pod.status?.conditions, 'PodReadyToStartContainers');
  if ((node !== null && !isReadyNode(node)) || sandbox?.status === 'False') return true;
  const { startedAt } = container.state?.terminated ?? container.lastState?.terminated ?? {};
  return (parseTime(sandbox?.lastTransitionTime) ?? 0) > (parseTime(startedAt) ?? Infinity);
}

/** Between two crashes a container runs, and may be ready. Its loop is over once it has run twice as long as before. */
function isLooping({ state, lastState, restartCount }: ContainerStatus, nowMs: number): boolean {
  if (state?.waiting !== undefined) return state.waiting.reason === 'CrashLoopBackOff';
  if ((state?.terminated ?? lastState?.terminated)?.reason === fencedReason) return false;
  const { startedAt, finishedAt } = lastState?.terminated ?? {};
  const lastRunMs = (parseTime(finishedAt) ?? Infinity) - (parseTime(startedAt) ?? 0);
  const { containerBackoffResetMs: healthyMs } = kubeletLimits;
  if (restartCount < loop.restartsMin || lastRunMs >= healthyMs) return false;
  if (state?.terminated !== undefined) return state.terminated.exitCode !== 0;
  const sinceMs = parseTime(state?.running?.startedAt) ?? 0;
  return !isAhead(sinceMs, nowMs) && nowMs - sinceMs < Math.min(healthyMs, Math.max(loop.runMsMin, 2 * lastRunMs));
}

/** An operator's instance may exit in order to change its role, as CloudNativePG's primary does at each switchover. */
function wasRestartedByOperator(state: State, pod: Pod, container: ContainerStatus): boolean {
  const end = container.lastState?.terminated;
  if (container.state?.terminated !== undefined || end?.exitCode !== 0) return false;
  const ranMs = (parseTime(end.finishedAt) ?? 0) - (parseTime(end.startedAt) ?? Infinity);
  return ranMs >= loop.runMsMin && !isBuiltIn(applicationOf(state, pod));
}

/** An operator's instance stops itself for as long as its node is cut off. That is over once the node is back. */
function endedWhileCutOff(state: State, pod: Pod, container: ContainerStatus): boolean {
  const ready = conditionOf(nodeOf(state, pod.spec.nodeName ?? '')?.status?.conditions, 'Ready');
  if (ready?.status !== 'True' || isBuiltIn(applicationOf(state, pod))) return false;
  const { finishedAt } = container.state?.terminated ?? container.lastState?.terminated ?? {};
  return (parseTime(finishedAt) ?? Infinity) <= (parseTime(ready.lastTransitionTime) ?? 0);
}

function fenced(state: State, pod: Pod, cause: string): Problem {
  const text =
    `keeps being fenced: pod ${pod.metadata.name} is killed and restarted. The last time, ${cause}. ` +
    "The application is not at fault. Check the nodes' disks, load and network with `shoal doctor`.";
  return podProblem('RepeatedlyFenced', state, pod, text);
}

function flapping(state: State, pod: Pod): Problem {
  const { namespace, name } = pod.metadata;
  const text = `is flapping: pod ${name} keeps losing its readiness. See \`kubectl describe -n ${namespace} pod/${name}\`.`;
  return podProblem('Flapping', state, pod, text);
}

function evicted(state: State, pod: Pod, cause: string): Problem {
  const text =
    `is flapping: its pods keep being evicted and replaced. The last time: ${cause.trim().replace(/\.$/, '')}. ` +
    `See \`kubectl get events -n ${pod.metadata.namespace}\`.`;
  return problem('Flapping', workloadOf(state, pod), text);
}

function outage(state: State, workload: KubeObject, nowMs: number): Problem | null {
  const ready = numberAt(workload, 'status.readyReplicas') ?? numberAt(workload, 'status.numberReady') ?? 0;
  if (ready > 0 || desiredOf(workload) === 0 || workload.metadata.deletionTimestamp !== undefined) return null;
  const pods = podsOf(state, workload);
  if (pods.some(isReady)) return null;
  // A Deployment's condition outlasts its pods, so replacing them doesn't end the problem.
  const available = conditionOf(conditionsOf(workload), 'Available');
  const since = [
    ...pods.map(unreadySince),
    ...(available?.status === 'False' ? [available.lastTransitionTime] : []),
    ...(pods.length === 0 && available === null ? [workload.metadata.creationTimestamp] : []),
  ];
  if (!since.some((time) => ageMs(time, nowMs) >= startMs)) return null;
  return problem(
    'NoReadyPod',
    named(workload),
    `has no ready pod${explain(workload, pods)}.${restartOutlook(state, pods)}`,
  );
}

const isLate = (pod: Pod, nowMs: number): boolean => !isReady(pod) && ageMs(unreadySince(pod), nowMs) >= startMs;

const hadTimeToStart = ({ metadata }: Pod, nowMs: number): boolean =>
  ageMs(metadata.creationTimestamp, nowMs) >= startMs;

/**
 * Whether the pod is unready, and not just starting or stopping. While only its peer restarts, it most likely still
 * serves.
 */
function isDown(state: State, pod: Pod, nowMs: number): boolean {
  if (isReady(pod)) return false;
  if (isLate(pod, nowMs)) return true;
  const node = nodeOf(state, pod.spec.nodeName ?? '');
  return isActive(pod) && hadTimeToStart(pod, nowMs) && (node === null || !isRestarting(node));
}

interface AilingWorkload extends ServingWorkload {
  /** Includes pods that were evicted from a lost node. They stay terminating, and may never be replaced. */
  readonly down: readonly Pod[];
}

const isMeantToServe = (pod: Pod): boolean =>
  !isEnded(pod) && !isReplaced(pod) && (pod.spec.restartPolicy ?? 'Always') === 'Always';

const unreadyPods = createSubset<Pod>(resources.pods, (pod) => isMeantToServe(pod) && !isReady(pod));

/** The workloads, of any kind, with a pod that is down. */
function* ailingWorkloads(state: State, nowMs: number): Scan<AilingWorkload[]> {
  const subjectOfPod = (pod: Pod): string => subjectOf(workloadOf(state, pod));
  const found = yield* mapEach(unreadyPods(state).values(), (pod) => (isDown(state, pod, nowMs) ? [pod] : []));
  const allDown = found.flat();
  const subjects = yield* mapEach(allDown, subjectOfPod);
  const downByWorkload = Map.groupBy(allDown, (_, at) => subjects[at]);
  const ailing = new Map<string, AilingWorkload & { readonly pods: [Pod, ...Pod[]] }>();
  for (const namespace of new Set(allDown.map(({ metadata }) => metadata.namespace))) {
    yield* mapEach(list<Pod>(state, resources.pods, namespace), (pod) => {
      const [serving] = servingWorkloads(state, [pod]);
      if (serving === undefined || serving.workload.kind === 'Pod') return;
      const subject = subjectOf(serving.workload);
      const down = downByWorkload.get(subject);
      if (ailing.has(subject)) ailing.get(subject)?.pods.push(pod);
      else if (down !== undefined) ailing.set(subject, { workload: serving.workload, pods: [pod], down });
    });
  }
  return [...ailing.values()];
}

/**
 * The operators' workloads with a claim that no pod uses, as when an instance was deleted while its operator is down.
 * An empty Service alone proves nothing: a database of one instance has one for its standbys.
 */
function workloadsLackingPods(state: State, nowMs: number): ServingWorkload[] {
  const owned = list(state, storage.claims).filter((claim) => {
    const { deletionTimestamp, creationTimestamp } = claim.metadata;
    return controllerOf(claim) !== null && !deletionTimestamp && ageMs(creationTimestamp, nowMs) >= startMs;
  });
  return [...Map.groupBy(owned, ({ metadata }) => metadata.namespace ?? '')].flatMap(([namespace, claims]) => {
    const pods = list<Pod>(state, resources.pods, namespace).filter((pod) => !isEnded(pod));
    const used = new Set(pods.flatMap((pod) => claimNamesOf(pod)));
    const owners = new Set(
      claims
        .filter(({ metadata }) => !used.has(metadata.name))
        .flatMap((claim) => controllerOf(claim) ?? [])
        .map((owner) => subjectOf({ ...owner, namespace })),
    );
    if (owners.size === 0) return [];
    return servingWorkloads(state, pods).filter((each) => owners.has(subjectOf(applicationOf(state, each.pods[0]))));
  });
}

/**
 * Reports a workload with too few ready pods. It counts the pods, because custom resources have no standard ready
 * count.
 */
function shortage(state: State, serving: AilingWorkload, nowMs: number): Problem | null {
  const { workload, pods, down } = serving;
  if (!down.some((pod) => isLate(pod, nowMs))) return null;
  const ready = pods.filter(isReady).length;
  if (ready === 0 && serviceKinds.has(groupKindOf(workload))) return null;
  if (ready === 0) return problem('NoReadyPod', workload, `has no ready pod${explain(pods[0], down)}.`);
  const needed = replicasToServe(needsIn(state, serving));
  if (ready >= needed) return null;
  return problem(
    'TooFewReadyPods',
    workload,
    `has ${ready} of the ${needed} ready pods that it needs${explain(pods[0], down)}.${restartOutlook(state, down)}`,
  );
}

/** Unlike a shortage, this is reported at once, because the ready standbys make the workload look healthy. */
function missingRole(state: State, serving: AilingWorkload): Problem | null {
  if (!serving.pods.some(isReady)) return null;
  const services = emptyServicesOf(state, serving);
  if (services.length === 0) return null;
  const cause =
    serving.down.length > 0
      ? explain(serving.pods[0], serving.down)
      : ': one of its pods is gone. Check that its operator is running';
  const text = `has no ready pod behind its Service ${services.join(' or ')}${cause}.`;
  return problem('TooFewReadyPods', serving.workload, text);
}

function missingLeader(state: State, service: Service, nowMs: number): Problem | null {
  const election = electionBehind(state, service);
  if (election === null) return null;
  const { workload, pods, leaders } = election;
  if (!pods.some((pod) => isReady(pod) && hadTimeToStart(pod, nowMs))) return null;
  if (!leaders.every((pod) => isDown(state, pod, nowMs))) return null;
  const text = `has no ready pod behind its Service ${service.metadata.name}${explain(pods[0], leaders)}.`;
  return problem('TooFewReadyPods', workload, text);
}

function stuckRollout(state: State, workload: KubeObject, nowMs: number): Problem | null {
  const isDeployment = workload.kind === 'Deployment';
  const isLate = conditionOf(conditionsOf(workload), 'Progressing')?.reason === 'ProgressDeadlineExceeded';
  if (isDeployment ? !isLate : !isUpdating(workload)) return null;
  const unready = podsOf(state, workload).filter((pod) => !isReady(pod));
  if (!isDeployment && !unready.some((pod) => ageMs(unreadySince(pod), nowMs) >= progressDeadlineMs)) return null;
  const { kind, namespace, name } = named(workload);
  const undo = `kubectl rollout undo -n ${namespace} ${kind.toLowerCase()}/${name}`;
  const text = `is stuck in its rollout${explain(workload, unready)}, or go back with \`${undo}\`.`;
  return problem('RolloutStuck', named(workload), text);
}

function isUpdating(workload: KubeObject): boolean {
  if (textAt(workload, 'spec.updateStrategy.type') === 'OnDelete') return false;
  return workload.kind === 'StatefulSet'
    ? textAt(workload, 'status.currentRevision') !== textAt(workload, 'status.updateRevision')
    : (numberAt(workload, 'status.updatedNumberScheduled') ?? 0) < desiredOf(workload);
}

/** The cause, if the objects give one, and where to read more. */
function explain(workload: KubeObject, unready: readonly Pod[]): string {
  const pod = unready.find((each) => podCause(each) !== '') ?? unready[0];
  const cause = (pod && podCause(pod)) || workloadCause(workload);
  const { kind, namespace, name } = named(pod ?? workload);
  const because = cause && `: ${cause.replace(/\.$/, '')}`;
  return `${because}. See \`kubectl describe -n ${namespace} ${kind.toLowerCase()}/${name}\``;
}

function podsOf(state: State, workload: KubeObject): Pod[] {
  const owned = ({ metadata }: KubeObject): KubeObject[] => dependents(state, metadata.uid).map(({ object }) => object);
  return owned(workload)
    .flatMap((object) => (object.kind === 'ReplicaSet' ? owned(object) : [object]))
    .filter((object): object is Pod => object.kind === 'Pod' && isActive(object as Pod));
}

const desiredOf = (workload: KubeObject): number =>
  numberAt(workload, 'spec.replicas') ?? numberAt(workload, 'status.desiredNumberScheduled') ?? 0;

const conditionsOf = (workload: KubeObject): readonly Condition[] =>
  listAt(workload, 'status.conditions') as readonly Condition[];

const unreadySince = ({ metadata, status }: Pod): string | undefined =>
  conditionOf(status?.conditions, nodeLostCondition)?.lastTransitionTime ??
  conditionOf(status?.conditions, 'Ready')?.lastTransitionTime ??
  metadata.creationTimestamp;

const ageMs = (time: string | undefined, nowMs: number): number => nowMs - (parseTime(time) ?? nowMs);

const named = ({ kind, metadata: { namespace = '', name } }: KubeObject): WorkloadName => ({ kind, namespace, name });

function podProblem(reason: Problem['reason'], state: State, pod: Pod, text: string, container?: string): Problem {
  const culprit = { pod: pod.metadata.name, ...(container !== undefined && { container }) };
  return { ...problem(reason, workloadOf(state, pod), text), culprit };
}

const problem = (reason: Problem['reason'], { kind, namespace, name }: WorkloadName, text: string): Problem => ({
  reason,
  subject: subjectOf({ kind, namespace, name }),
  message: `${kind} ${namespace}/${name} ${text}`,
  namespace,
});
