// The container machine's context, and the decisions behind its guards, delays and actions.

import { sameContent } from '../../../cluster/canonical.ts';
import { probeLimits } from '../../../cluster/limits/probes.ts';
import { fencedReason } from '../../../cluster/objects/records/nodes/fencing.ts';
import { failingCheckOf, isRestartOrdered } from '../../../cluster/objects/records/projects/health-restarts.ts';
import type { Container, ContainerStatus, ResourceRequirements } from '../../../cluster/objects/types.ts';
import { crashDelayMs } from './backoff.ts';
import { hasHealthCheck } from './check-report.ts';
import { containerNamed, currentSandbox, newest, nextAttempt, roleOf, storedStatus } from './context.ts';
import type { KnownContainer, Trouble } from './context.ts';
import type { PodDependencies } from './dependencies.ts';
import { graceMs } from './facts.ts';
import type { HandlerInput } from './handler.ts';
import type { ProbeInput, ProbeKind } from './probe-machine.ts';
import { mayRestart, restartPolicyOf } from './restart-policy.ts';
import type { CallInput } from './runtime-call.ts';
import { isSuperseded } from './restart-all.ts';
import { returnedServices } from './service-returns.ts';
import { finishOnSuccessAnnotation, isMarked } from '../../../cluster/objects/records/projects/compose-annotations.ts';

export interface ContainerInput {
  readonly deps: PodDependencies;
  readonly name: string;
}

export interface StopOrder {
  /** When SIGKILL is due, on the monotonic clock. A later order can only bring it forward. */
  readonly killAtMs: number;
  /** Run the preStop hook now, but hold SIGTERM until another order lifts this. For sidecars. */
  readonly waitsForTurn: boolean;
  /** For the Killing event. Null for an ordinary stop. */
  readonly message: string | null;
}

export interface ContainerContext extends ContainerInput {
  /** The pod wants the container to run, subject to its restart policy. */
  readonly wanted: boolean;
  readonly stop: StopOrder | null;
  /** The runtime's ID of the current or last run. */
  readonly id: string;
  /** This run has passed its postStart hook and its startup probe. */
  readonly started: boolean;
  /** Why the container machine itself ended this run. */
  readonly stopCause: StopCause | null;
  /** Restarts since the last long run. */
  readonly backOffStep: number;
  /** The services whose recovery has already let this container skip a restart back-off since it last ran stably. */
  readonly restartedFor: readonly string[];
  /** The resources that were allocated when the last run was launched. */
  readonly launchedWith: ResourceRequirements | undefined;
  /** The run that has ended by itself for good, in a pod that finishes on success. */
  readonly finishedId: string | null;
  /** The last run that was told to stop. After a restart of the peer, one that had ended without finishing its pod. */
  readonly stoppedId: string | null;
  /** Failed stop calls in this run. */
  readonly failures: number;
  /** Describes the compose health check that this run has passed and now fails. */
  readonly failingCheck: string | null;
}

export type StopCause = 'image' | 'resize' | 'postStart' | 'startup' | 'liveness' | 'health' | 'hold';

export function initialContext(input: ContainerInput): ContainerContext {
  const { restartCount = 0, state, lastState } = storedStatus(input.deps.facts.pod, input.name) ?? {};
  return {
    ...input,
    wanted: false,
    stop: null,
    id: '',
    started: false,
    stopCause: null,
    backOffStep: lastState?.terminated?.reason === fencedReason ? 0 : restartCount,
    restartedFor: [],
    finishedId: null,
    stoppedId: state?.terminated?.containerID?.replace(/^[^:]*:\/\//, '') ?? null,
    failures: 0,
    failingCheck: null,
    launchedWith: specOf(input).resources,
  };
}

export const specOf = ({ deps, name }: ContainerInput): Container => containerNamed(deps.facts.pod, name);

export const latest = ({ deps, name }: ContainerInput): KnownContainer | null => newest(deps.facts, name);

/** The stored status, if it shows the current run as running. A restarted peer resumes from it. */
export function reportedStatus(context: ContainerInput): ContainerStatus | null {
  const status = storedStatus(context.deps.facts.pod, context.name);
  const isCurrent = status?.containerID?.endsWith(`://${latest(context)?.fact.id}`) === true;
  return isCurrent && status?.state?.running !== undefined ? status : null;
}

/** What the stored status says of this run's health check, if that is failing. */
export function reportedFailingCheck(context: ContainerInput): string | null {
  const { pod } = context.deps.facts;
  if (!hasHealthCheck(pod, context.name) || reportedStatus(context)?.ready !== false) return null;
  return failingCheckOf(pod)?.message ?? null;
}

/** Whether the leader has ordered this run's restart, for a health check that still fails. */
export const mustRestartForHealth = (context: ContainerContext): boolean =>
  context.failingCheck !== null && reportedStatus(context) !== null && isRestartOrdered(context.deps.facts.pod);

export function newRun(context: ContainerContext): Partial<ContainerContext> {
  const started = reportedStatus(context)?.started === true;
  return { id: latest(context)?.fact.id ?? '', started, stopCause: null, failures: 0 };
}

export function runEnded(context: ContainerContext): boolean {
  const fact = latest(context)?.fact;
  return fact?.id !== context.id || fact.state !== 'running';
}

/** Init containers run again in each new sandbox. An ephemeral one never does, even if the runtime lost it. */
export function hasRun(context: ContainerContext): boolean {
  const {
    deps: { facts },
    name,
  } = context;
  const role = roleOf(facts.pod, name),
    last = latest(context);
  if (role === 'ephemeral') return nextAttempt(facts, name) > 0;
  return last !== null && (role === 'app' || last.fact.sandbox === currentSandbox(facts)?.fact.id);
}

/** Whether the exited container runs again. A run that was ended for a cause has failed, whatever its exit code. */
export function restarts(context: ContainerContext): boolean {
  const last = latest(context);
  if (last === null || last.fact.id === context.finishedId) return false;
  return (
    isSuperseded(context.deps.facts, last) ||
    mayRestart(context.deps.facts.pod, last, context.stopCause !== null && last.fact.id === context.id)
  );
}

/**
 * Whether the run looks as if it has ended by itself with 0, in a pod that finishes then. A reboot or a stopping engine
 * also ends the sandbox, which may show a moment later.
 */
export function mayFinish(context: ContainerContext): boolean {
  const { facts } = context.deps,
    last = latest(context),
    sandbox = currentSandbox(facts)?.fact;
  if (last === null || !isMarked(facts.pod, finishOnSuccessAnnotation) || roleOf(facts.pod, context.name) !== 'app')
    return false;
  const { id, exitCode, signalled } = last.fact;
  const wasStopped = signalled === true || id === context.stoppedId;
  return (
    exitCode === 0 &&
    last.cause === null &&
    !wasStopped &&
    sandbox?.running === true &&
    sandbox.id === last.fact.sandbox
  );
}

/** The run ended with its sandbox while this peer was not running, as in a reboot. That is no crash. */
export function endedWithHost(context: ContainerContext): boolean {
  const { facts } = context.deps;
  const wasCrashing = storedStatus(facts.pod, context.name)?.state?.waiting?.reason === 'CrashLoopBackOff';
  return context.id === '' && !wasCrashing && latest(context)?.fact.sandbox !== currentSandbox(facts)?.fact.id;
}

/** Whether the watchdog killed the last run. That doesn't count as a crash. */
export const wasFenced = (context: ContainerInput): boolean => latest(context)?.cause === fencedReason;

/** Whether the node killed the last run to free memory. That doesn't count as a crash either. */
export const wasKilledForMemory = (context: ContainerInput): boolean =>
  context.deps.facts.killedForMemory?.includes(latest(context)?.fact.id ?? '') === true;

/** An ephemeral container is exempt, because the owner may be cleaning up in it. */
export const holdOf = ({ deps: { facts }, name }: ContainerInput): Trouble | undefined =>
  facts.hold !== undefined && roleOf(facts.pod, name) !== 'ephemeral' ? facts.hold : undefined;

/** A sleep only delays the signal, and a pod that is filling the disk has no time for that. */
export function needsPreStop(context: ContainerContext): boolean {
  const hook = specOf(context).lifecycle?.preStop;
  if (hook === undefined || graceLeftMs(context) === 0) return false;
  return hook.sleep === undefined || holdOf(context) === undefined;
}

/** As in Kubernetes, a new image or new resources end a back-off, since either may be the fix. */
export function specChanged(context: ContainerContext): boolean {
  const { image, resources } = specOf(context);
  return latest(context)?.fact.image !== image || !sameContent(resources ?? {}, context.launchedWith ?? {});
}

/** The services that have just recovered, and so let this container skip its current back-off. */
export function newlyReturned({ deps, name, restartedFor }: ContainerContext): string[] {
  return returnedServices(deps, name).filter((service) => !restartedFor.includes(service));
}

export function restartDelayMs(context: ContainerContext): number {
  const delayMs = crashDelayMs(context.backOffStep, context.deps.settings?.firstCrashDelayMs);
  const dueMs = (latest(context)?.exitedMs ?? 0) + delayMs;
  return Math.max(0, dueMs - context.deps.time().nowMs);
}

export function ranMs(context: ContainerContext): number {
  const { startedAtMs = 0, finishedAtMs = 0 } = latest(context)?.fact ?? {};
  return startedAtMs === 0 ? 0 : finishedAtMs - startedAtMs;
}

export function stopBecause(context: ContainerContext, stopCause: StopCause): Partial<ContainerContext> {
  const { deps, name } = context;
  const hold = stopCause === 'hold' ? holdOf(context) : undefined;
  if (hold !== undefined) {
    const stop = { killAtMs: deps.time().nowMs + graceMs(deps.facts.pod), waitsForTurn: false, message: hold.message };
    return { stopCause, stop };
  }
  const byProbe = stopCause === 'startup' || stopCause === 'liveness';
  const ownSeconds = byProbe ? specOf(context)[`${stopCause}Probe`]?.terminationGracePeriodSeconds : undefined;
  const killAtMs = deps.time().nowMs + (ownSeconds === undefined ? graceMs(deps.facts.pod) : ownSeconds * 1000);
  if (stopCause === 'resize') {
    const stop = { killAtMs, waitsForTurn: false, message: `Container ${name} resize requires restart` };
    return { stopCause, stop, backOffStep: 0 };
  }
  if (stopCause === 'health') {
    const stop = {
      killAtMs,
      waitsForTurn: false,
      message: `Container ${name} ${context.failingCheck}, will be restarted`,
    };
    return { stopCause, stop, backOffStep: 0 };
  }
  const what = byProbe ? `failed ${stopCause} probe` : 'definition changed';
  const next = mayRestartAtAll(context) ? ', will be restarted' : '';
  const message = stopCause === 'postStart' ? 'FailedPostStartHook' : `Container ${name} ${what}${next}`;
  return { stopCause, stop: { killAtMs, waitsForTurn: false, message } };
}

function mayRestartAtAll({
  deps: {
    facts: { pod },
  },
  name,
}: ContainerInput): boolean {
  return restartPolicyOf(pod, name) !== 'Never';
}

export const graceLeftMs = ({ deps, stop }: ContainerContext): number =>
  Math.max(0, (stop?.killAtMs ?? 0) - deps.time().nowMs);

export function stopCall(context: ContainerContext): CallInput {
  const { deps, name, id } = context;
  const hadToWait = specOf(context).lifecycle?.preStop !== undefined || roleOf(deps.facts.pod, name) === 'sidecar';
  const leastMs = hadToWait ? probeLimits.graceMsMin : 0;
  return { deps, call: { call: 'stop-container', id, graceMs: Math.max(leastMs, graceLeftMs(context)) } };
}

export function probeInput(context: ContainerContext, kind: ProbeKind): ProbeInput {
  const eager = kind === 'readiness' && reportedStatus(context)?.ready !== true;
  return { deps: context.deps, name: context.name, kind, probe: specOf(context)[`${kind}Probe`] ?? {}, eager };
}

export function hookInput(context: ContainerContext, hook: 'postStart' | 'preStop'): HandlerInput {
  return {
    deps: context.deps,
    name: context.name,
    handler: specOf(context).lifecycle?.[hook] ?? {},
    timeoutMs: null,
    isPreStop: hook === 'preStop',
  };
}
