// A pod's status as its node reports it, from what the actor knows. A function of the context, the status
// that is stored, and the clock; the stored one is read for what must not move: transition and start times.
// Source: Kubernetes documentation, "Pod Lifecycle", and the kubelet's generateAPIPodStatus.

import { memoryShortageCondition } from '../../../cluster/objects/records/memory/memory-evictions.ts';
import { failingCheckCondition } from '../../../cluster/objects/records/projects/health-restarts.ts';
import { conditionOf, withCondition } from '../../../cluster/objects/conditions.ts';
import { controllerOf } from '../../../cluster/objects/objects.ts';
import type {
  Condition, Container, ContainerState, ContainerStatus, Pod, PodStatus,
} from '../../../cluster/objects/types.ts';
import { rfc3339 } from '../../../cluster/objects/values/time.ts';
import type { ContainerView } from './containers.ts';
import {
  containerNamed, currentSandbox, ephemeralContainersOf, initContainersOf, newest, nextAttempt, roleOf, storedStatus,
} from './context.ts';
import type { KnownContainer, PodContext, Time, Trouble, Verdict } from './context.ts';
import { mayRestart } from './restart-policy.ts';
import { actualResources, differences } from './resize.ts';
import { waitingForTurn } from '../../../cluster/objects/records/applications/lone-workers.ts';
import { asksToRecurse } from './volumes/container-mounts.ts';
import { int32Max } from '../../../cluster/api/resources/shared/validate.ts';

/** The facts about a pod, and the states of its machines. */
export interface PodView {
  readonly facts: PodContext;
  readonly verdict: Verdict | null;
  readonly sandboxError: string | null;
  readonly resizeError?: string | null;
  /** It has its images, and waits for the leader to let it start. */
  readonly awaitsTurn?: boolean;
  readonly initializing: boolean;
  readonly restartingAll?: boolean;
  /** The node can make mounts recursively read-only. */
  readonly recursesReadOnly?: boolean;
  readonly initialized: boolean;
  /** No container runs or will run. */
  readonly stopped: boolean;
  /** Nothing of the pod is left on the node. */
  readonly ended: boolean;
  container(name: string): ContainerView;
}

export interface StatusPlace {
  readonly time: Time;
  readonly hostIP: string;
  /** Before a container's id in `containerID`: docker, process, … */
  readonly scheme: string;
}

/** `stored`: the pod as it is in the state now. */
export function podStatus(view: PodView, stored: Pod, place: StatusPlace): PodStatus {
  const { facts: context, verdict } = view;
  const now = rfc3339(place.time.wallMs);
  const before = stored.status ?? {};
  const of = (container: Container): ContainerStatus => containerStatus(view, container, stored, place);
  // What was rejected has no containers to report on.
  const rejected = verdict !== null && context.containers.length === 0;
  const init = rejected ? [] : initContainersOf(context.pod).map(of);
  const regular = rejected ? [] : context.pod.spec.containers.map(of);
  const ephemeral = rejected ? [] : ephemeralContainersOf(context.pod).map(of);
  const phase = phaseOf(view, regular);
  const sandbox = currentSandbox(context);
  const podIP = sandbox?.fact.running === true ? sandbox.fact.ip : before.podIP ?? '';
  const { reason: _reason, message: _message, ...kept } = before;
  const isOver = phase === 'Failed' && verdict !== null;
  return {
    ...kept, phase, ...observed(context.pod),
    ...(isOver ? { reason: verdict.reason, message: verdict.message } : {}),
    conditions: conditionsOf(view, before.conditions ?? [], phase, init, regular, now),
    hostIP: place.hostIP, hostIPs: [{ ip: place.hostIP }],
    ...(podIP === '' ? {} : { podIP, podIPs: [{ ip: podIP }] }),
    startTime: before.startTime ?? rfc3339(context.startedWallMs),
    ...(init.length === 0 ? {} : { initContainerStatuses: init }),
    ...(regular.length === 0 ? {} : { containerStatuses: regular }),
    ...(ephemeral.length === 0 ? {} : { ephemeralContainerStatuses: ephemeral }),
  };
}

// ── containers ───────────────────────────────────────────────────────────────────────────────────────────

function containerStatus(view: PodView, container: Container, pod: Pod, place: StatusPlace): ContainerStatus {
  const { facts } = view, { name, image } = container, allocatedResources = container.resources?.requests;
  const last = newest(facts, name), role = roleOf(facts.pod, name), stored = storedStatus(pod, name);
  if (stored !== undefined && isStartingAgain(view.container(name), last, stored)) return stored;
  const attempts = nextAttempt(facts, name);
  const isForgotten = role === 'ephemeral' && last === null && attempts > 0;
  const state = isForgotten ? forgotten(stored?.state) : stateOf(view, name, last, place);
  const lastState = lastStateOf(facts, last, state, place) ?? stored?.lastState ?? {};
  const { started, ready } = view.container(name);
  const containerID = last === null ? stored?.containerID : containerId(last, place);
  return {
    name, image, imageID: last?.fact.imageRef || last?.fact.imageId || (stored?.imageID ?? ''),
    ...(containerID === undefined ? {} : { containerID }),
    // An init container is ready once it has done its work; an ephemeral one is not for that.
    ready: role === 'init' ? state.terminated?.exitCode === 0 : ready && role !== 'ephemeral',
    ...role === 'ephemeral' ? {} : { started, resources: actualResources(facts, container) },
    ...allocatedResources === undefined ? {} : { allocatedResources },
    ...mountStatuses(container, view.recursesReadOnly === true),
    ...userStatus(last, containerID, stored),
    restartCount: Math.min(last?.fact.attempt ?? Math.max(0, attempts - 1), int32Max), state, lastState,
  };
}

/** As in Kubernetes, a restart is reported with the outcome of its start call, not when its container is created. */
const isStartingAgain = (view: ContainerView, last: KnownContainer | null, stored: ContainerStatus): boolean =>
  view.launching && view.trouble === null && stored.state?.running === undefined &&
  last !== null && last.fact.attempt > stored.restartCount;

/** The runtime may no longer know the user of a container that has exited. */
function userStatus(
  last: KnownContainer | null, containerID: string | undefined, stored: ContainerStatus | undefined,
): Pick<ContainerStatus, 'user'> {
  const user = last?.fact.user ?? (stored?.containerID === containerID ? stored?.user : undefined);
  return user === undefined ? {} : { user };
}

/** Only for a container that asks for a recursive mount, whose owner needs to know whether it got one. */
function mountStatuses({ volumeMounts: mounts = [] }: Container, recurses: boolean): Pick<ContainerStatus, 'volumeMounts'> {
  if (!mounts.some(asksToRecurse)) return {};
  return {
    volumeMounts: mounts.map((mount) => ({
      name: mount.name, mountPath: mount.mountPath,
      ...mount.readOnly && { readOnly: true, recursiveReadOnly: recurses && asksToRecurse(mount) ? 'Enabled' : 'Disabled' },
    })),
  };
}

/** Of a container that ran, is never started again, and of which the runtime knows nothing any more. */
function forgotten(state: ContainerState = {}): ContainerState {
  if (state.terminated !== undefined) return state;
  const message = 'The container could not be located when the pod was terminated';
  return { terminated: { exitCode: 137, reason: 'ContainerStatusUnknown', message } };
}

const containerId = ({ fact }: KnownContainer, { scheme }: StatusPlace): string => `${scheme}://${fact.id}`;

const awaitingTurn = {
  reason: waitingForTurn,
  message: 'Waiting for the previous pod to stop, because only one may run at a time',
};

function stateOf(view: PodView, name: string, last: KnownContainer | null, place: StatusPlace): ContainerState {
  const { pod } = view.facts, role = roleOf(pod, name);
  const { trouble, launching, inPostStart, finished } = view.container(name);
  // A restarted peer takes `running` to mean that the postStart hook has succeeded.
  const hookIsPending = inPostStart || (launching && containerNamed(pod, name).lifecycle?.postStart !== undefined);
  if (last?.fact.state === 'running' && !hookIsPending) {
    return { running: { startedAt: rfc3339(last.fact.startedAtMs) } };
  }
  // In a new sandbox the init containers come first again.
  if (view.initializing && role === 'app' && !finished) return { waiting: { reason: 'PodInitializing' } };
  if (trouble !== null) return { waiting: trouble };
  if (last?.fact.state === 'exited') return { terminated: terminated(last, place) };
  const reason = initContainersOf(pod).length > 0 && role !== 'ephemeral' ? 'PodInitializing' : 'ContainerCreating';
  if (view.awaitsTurn === true) return { waiting: awaitingTurn };
  if (view.sandboxError !== null) return { waiting: { reason, message: view.sandboxError } };
  return { waiting: { reason, ...view.facts.volumes === 'mounting' && view.facts.mountError } };
}

function terminated(known: KnownContainer, place: StatusPlace): NonNullable<ContainerState['terminated']> {
  const { fact, cause } = known;
  // It was removed before its start. A finish time alone would make clients compute a duration from year 1.
  const wasDiscarded = cause === 'ContainerStatusUnknown' && fact.startedAtMs === 0;
  const reason = cause ?? (fact.oomKilled ? 'OOMKilled'
    : fact.startedAtMs === 0 ? 'ContainerCannotRun' : fact.exitCode === 0 ? 'Completed' : 'Error');
  return {
    exitCode: fact.exitCode, reason,
    ...(fact.message === '' ? {} : { message: fact.message }),
    ...(fact.startedAtMs === 0 ? {} : { startedAt: rfc3339(fact.startedAtMs) }),
    ...(fact.finishedAtMs === 0 || wasDiscarded ? {} : { finishedAt: rfc3339(fact.finishedAtMs) }),
    containerID: containerId(known, place),
  };
}

/** The run before the one that `state` tells of; null: nothing is known of any. */
function lastStateOf(
  context: PodContext, last: KnownContainer | null, state: ContainerState, place: StatusPlace,
): ContainerState | null {
  if (last === null) return null;
  if (last.fact.state === 'exited' && state.terminated === undefined) {
    return { terminated: terminated(last, place) };
  }
  const earlier = context.containers.findLast(({ fact }) =>
    fact.name === last.fact.name && fact.attempt < last.fact.attempt && fact.state === 'exited');
  return earlier === undefined ? null : { terminated: terminated(earlier, place) };
}

// ── phase ────────────────────────────────────────────────────────────────────────────────────────────────

/** The phase is final only once every container has stopped, because the scheduler then reuses the pod's room. */
function phaseOf({ stopped, verdict }: PodView, regular: readonly ContainerStatus[]): NonNullable<PodStatus['phase']> {
  if (stopped) {
    const succeeded = verdict === null && regular.every(({ state }) => state?.terminated?.exitCode === 0);
    return succeeded ? 'Succeeded' : 'Failed';
  }
  const neverRan = ({ state, lastState }: ContainerStatus): boolean =>
    state?.waiting !== undefined && lastState?.terminated === undefined;
  return regular.length === 0 || regular.some(neverRan) ? 'Pending' : 'Running';
}

// ── conditions ───────────────────────────────────────────────────────────────────────────────────────────

function conditionsOf(
  view: PodView, before: readonly Condition[], phase: PodStatus['phase'],
  init: readonly ContainerStatus[], regular: readonly ContainerStatus[], now: string,
): readonly Condition[] {
  const { facts: { pod }, verdict } = view;
  const sandbox = currentSandbox(view.facts);
  // A finished pod's status is final, and its sandbox is about to be stopped.
  const hasSandbox = sandbox?.fact.running === true && phase !== 'Succeeded' && phase !== 'Failed';
  let conditions = before;
  const set = (condition: Condition): void => {
    conditions = withCondition(conditions, { ...condition, ...observed(pod) }, now);
  };
  // A sandbox that was replaced between two reports, as after a boot, is a transition too.
  const createdAt = rfc3339(sandbox?.fact.createdAtMs ?? 0);
  const reportedAt = before.find(({ type }) => type === 'PodReadyToStartContainers')?.lastTransitionTime ?? now;
  if (reportedAt < createdAt && createdAt <= now) set({ type: 'PodReadyToStartContainers', status: 'False' });
  set({ type: 'PodReadyToStartContainers', status: hasSandbox ? 'True' : 'False' });
  set({ type: 'Initialized', ...initialized(view, init, phase) });
  const sidecars = init.filter(({ name }) => roleOf(pod, name) === 'sidecar');
  const containersReady = ready([...sidecars, ...regular], verdict === null ? phase : 'Failed');
  set({ type: 'Ready', ...containersReady.status === 'True' ? gatesPassed(pod, before) : containersReady });
  set({ type: 'ContainersReady', ...containersReady });
  // A Job's failure policy takes the condition as a reason to run the pod again.
  const hasFailedItsJob = verdict?.isCulprit === true && controllerOf(pod)?.kind === 'Job';
  if (verdict?.disruption === true && !hasFailedItsJob) {
    set({ type: 'DisruptionTarget', status: 'True', reason: 'TerminationByKubelet', message: verdict.message });
  }
  if (verdict?.memoryCause !== undefined) {
    set({ type: memoryShortageCondition, status: 'True', reason: verdict.memoryCause });
  }
  if (view.restartingAll) set({ type: 'AllContainersRestarting', status: 'True', reason: 'RestartAllContainersStarted' });
  else if (conditionOf(conditions, 'AllContainersRestarting') !== null) set({ type: 'AllContainersRestarting', status: 'False' });
  set({ type: 'PodScheduled', status: 'True' });
  for (const [type, cause] of Object.entries({ ...resizeConditions(view), ...healthConditions(view) })) {
    if (cause !== null) set({ type, status: 'True', ...cause });
    else conditions = conditions.filter((condition) => condition.type !== type);
  }
  return conditions;
}

const observed = ({ metadata: { generation } }: Pod): { observedGeneration?: number } =>
  generation === undefined ? {} : { observedGeneration: generation };

/** These conditions are present only while they hold. */
function resizeConditions({ facts, stopped, resizeError }: PodView): Record<string, Partial<Trouble> | null> {
  const progress = resizeError ? { reason: 'Error', message: resizeError } : {};
  return {
    PodResizePending: stopped ? null : facts.resize?.refusal ?? null,
    PodResizeInProgress: differences(facts).length > 0 ? progress : null,
  };
}

function healthConditions({ facts, container }: PodView): Record<string, Partial<Trouble> | null> {
  const [first] = facts.pod.spec.containers;
  const message = first === undefined ? null : container(first.name).failingCheck;
  return { [failingCheckCondition]: message === null ? null : { message } };
}

type Judgement = Pick<Condition, 'status'> & { readonly reason?: string; readonly message?: string };

function initialized(
  view: PodView, init: readonly ContainerStatus[], phase: PodStatus['phase'],
): Judgement {
  if (phase === 'Succeeded') return { status: 'True', reason: 'PodCompleted' };
  const isDone = (status: ContainerStatus): boolean =>
    roleOf(view.facts.pod, status.name) === 'sidecar' ? status.started === true : status.ready;
  const open = init.filter((status) => !isDone(status)).map(({ name }) => name);
  if (open.length === 0 || view.initialized) return { status: 'True' };
  const message = `containers with incomplete status: [${open.join(' ')}]`;
  return { status: 'False', reason: 'ContainersNotInitialized', message };
}

function ready(regular: readonly ContainerStatus[], phase: PodStatus['phase']): Judgement {
  if (phase === 'Succeeded') return { status: 'False', reason: 'PodCompleted' };
  if (phase === 'Failed') return { status: 'False', reason: 'PodFailed' };
  const unready = regular.filter((status) => !status.ready).map(({ name }) => name);
  if (unready.length === 0) return { status: 'True' };
  const message = `containers with unready status: [${unready.join(' ')}]`;
  return { status: 'False', reason: 'ContainersNotReady', message };
}

function gatesPassed({ spec }: Pod, conditions: readonly Condition[]): Judgement {
  const problems = (spec.readinessGates ?? []).flatMap(({ conditionType: type }) => {
    const status = conditionOf(conditions, type)?.status;
    if (status === undefined) return [`corresponding condition of pod readiness gate "${type}" does not exist.`];
    return status === 'True' ? [] : [`the status of pod readiness gate "${type}" is not "True", but ${status}`];
  });
  if (problems.length === 0) return { status: 'True' };
  return { status: 'False', reason: 'ReadinessGatesNotReady', message: problems.join(', ') };
}

/** The container whose log is wanted: of the newest run, or of the one before. Null: there is none. */
export function logContainer(context: PodContext, name: string, previous: boolean): string | null {
  const here = context.containers.filter(({ fact, gone }) =>
    fact.name === name && !gone && fact.startedAtMs > 0);
  const last = here.at(-1);
  if (!previous) return last?.fact.id ?? null;
  // A crashed container that waits for its next start is itself the previous one.
  if (last?.fact.state === 'exited' && mayRestart(context.pod, last)) return last.fact.id;
  return here.at(-2)?.fact.id ?? null;
}
