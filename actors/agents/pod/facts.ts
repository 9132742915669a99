// Recording what the runtime says of a pod, and what the state says of it, into the actor's context.
// What always holds: a fact that is older than what is known changes nothing.

import type { ContainerFact, SandboxFact } from '../../../cluster/ports.ts';
import { limits } from '../../../cluster/limits.ts';
import { parseTime } from '../../../cluster/objects/values/time.ts';
import type { Pod } from '../../../cluster/objects/types.ts';
import { unreachable } from '../../../cluster/assert.ts';
import type { KnownContainer, PodContext, PodEvent, PodInput, Time } from './context.ts';
import { recordDesired, restoredAllocation } from './resize.ts';
import { finishedRuns } from './finished-runs.ts';

/** A context for a pod that is new to this peer, or that a former life of the peer ran. */
export function newContext({ pod, sandboxes, containers, time }: PodInput): PodContext {
  const started = parseTime(pod.status?.startTime);
  const context: PodContext = {
    pod: restoredAllocation(pod), unreviewed: containers.length > 0, applied: new Map(),
    removed: false, finished: false, deadlineAtMs: null, startedWallMs: started ?? time.wallMs,
    sandboxes: [], sandboxAttempts: 0, containers: [], creatingSandbox: false, volumes: 'unknown',
  };
  for (const sandbox of sandboxes) recordSandbox(context, sandbox, time);
  for (const container of containers) recordContainer(context, container, time);
  for (const run of finishedRuns(context, time)) put(context, run);
  recordPod(context, pod, time);
  return context;
}

/** The pod as it is in the state now, and with it when it has to stop. */
export function recordPod(context: PodContext, pod: Pod, time: Time): void {
  recordDesired(context, pod);
  // Whoever wrote it: a pod that the state has as ended never runs again.
  if (pod.status?.phase === 'Succeeded' || pod.status?.phase === 'Failed') context.finished = true;
  const active = pod.spec.activeDeadlineSeconds;
  // Wall time, for it has to outlive the peer; a jump of the clock moves it.
  context.deadlineAtMs = active === undefined ? null
    : time.nowMs + Math.max(0, context.startedWallMs + active * 1000 - time.wallMs);
}

export function recordEvent(context: PodContext, event: PodEvent, time: Time): void {
  switch (event.type) {
    case 'sandbox': return recordSandbox(context, event.sandbox, time);
    case 'sandbox-gone': return sandboxGone(context, event.id);
    case 'container': return recordContainer(context, event.container, time);
    case 'container-gone': return containerGone(context, event.id, time);
    case 'listed': return recordList(context, event, time);
    default: return unreachable(event);
  }
}

/** The deletion's grace where there is one, else the pod's own. */
export function graceMs({ metadata, spec }: Pod): number {
  return (metadata.deletionGracePeriodSeconds ?? spec.terminationGracePeriodSeconds ?? 30) * 1000;
}

export function recordSandbox(context: PodContext, fact: SandboxFact, time: Time): void {
  const known = context.sandboxes.find((each) => each.fact.id === fact.id);
  if (known !== undefined && !known.fact.running) return;
  const seenMs = known?.seenMs ?? time.nowMs;
  const others = context.sandboxes.filter((each) => each.fact.id !== fact.id);
  context.sandboxes = [...others, { fact, seenMs }].sort((a, b) => a.fact.attempt - b.fact.attempt);
  context.sandboxAttempts = Math.max(context.sandboxAttempts, fact.attempt + 1);
}

export function sandboxGone(context: PodContext, id: string): void {
  context.sandboxes = context.sandboxes.filter(({ fact }) => fact.id !== id);
}

const order = { created: 0, running: 1, exited: 2 } as const;

export function recordContainer(context: PodContext, fact: ContainerFact, time: Time): void {
  const known = context.containers.find((each) => each.fact.id === fact.id);
  if (known !== undefined) {
    const older = order[fact.state] < order[known.fact.state];
    // Why it ended was found out by ourselves; the runtime can only add to it.
    if (older || known.cause !== null || known.restored) return;
  }
  const isNew = fact.state === 'exited' && known?.fact.state !== 'exited';
  const next: KnownContainer = {
    fact, seenMs: known?.seenMs ?? time.nowMs, gone: false, stopped: false, cause: null,
    exitedMs: isNew ? exitTime(fact, known, time) : known?.exitedMs ?? null,
  };
  put(context, next);
  if (known === undefined) forgetOld(context);
}

/**
 * On the monotonic clock. Who saw it alive hears of its end at once; otherwise only the wall clock tells, and
 * where that is wrong, it is by the longest back-off at most.
 */
function exitTime(fact: ContainerFact, known: KnownContainer | undefined, time: Time): number {
  if (known !== undefined) return time.nowMs;
  const ageMs = time.wallMs - fact.finishedAtMs;
  return time.nowMs - Math.max(0, Math.min(limits.containerBackoffMsMax, ageMs));
}

function put(context: PodContext, known: KnownContainer): void {
  const others = context.containers.filter((each) => each.fact.id !== known.fact.id);
  context.containers = [...others, known].sort(byNameAndAttempt);
}

function byNameAndAttempt(a: KnownContainer, b: KnownContainer): number {
  if (a.fact.name !== b.fact.name) return a.fact.name < b.fact.name ? -1 : 1;
  return a.fact.attempt - b.fact.attempt;
}

/** The runtime has it no more. One that was not seen to exit ended in a way that nobody knows. */
export function containerGone(context: PodContext, id: string, time: Time): void {
  const known = context.containers.find((each) => each.fact.id === id);
  if (known === undefined || known.gone) return;
  if (known.fact.state === 'exited') put(context, { ...known, gone: true });
  else {
    const message = 'The container could not be located when the pod was terminated';
    put(context, { ...ended(known, 137, message, time), cause: 'ContainerStatusUnknown', gone: true });
  }
  forgetOld(context);
}

/** The answer to a stop may overtake the news of the exit. */
export function containerStopped(context: PodContext, id: string): void {
  const known = context.containers.find((each) => each.fact.id === id);
  if (known?.fact.state === 'running') put(context, { ...known, stopped: true });
}

/** It could not be started. */
export function cannotRun(context: PodContext, id: string, message: string, time: Time): void {
  const known = context.containers.find((each) => each.fact.id === id);
  if (known === undefined || known.fact.state === 'running') return;
  const code = known.fact.exitCode === 0 ? 128 : known.fact.exitCode;
  put(context, { ...ended(known, code, message, time), cause: 'ContainerCannotRun' });
}

function ended(known: KnownContainer, exitCode: number, message: string, time: Time): KnownContainer {
  const finishedAtMs = time.wallMs;
  const fact: ContainerFact = { ...known.fact, state: 'exited', exitCode, message, finishedAtMs };
  return { ...known, fact, exitedMs: time.nowMs };
}

/** The pod's whole inventory: what was known before the question and is not in the answer is gone. */
export function recordList(
  context: PodContext, { askedMs, sandboxes, containers }: Extract<PodEvent, { type: 'listed' }>, time: Time,
): void {
  for (const { fact, seenMs } of context.sandboxes) {
    const listed = sandboxes.some((each) => each.id === fact.id);
    if (!listed && seenMs < askedMs) sandboxGone(context, fact.id);
  }
  for (const { fact, seenMs } of context.containers) {
    const listed = containers.some((each) => each.id === fact.id);
    if (!listed && seenMs < askedMs) containerGone(context, fact.id, time);
  }
  for (const sandbox of sandboxes) if (!mayPredateStart(context, sandbox, askedMs)) recordSandbox(context, sandbox, time);
  for (const container of containers) recordContainer(context, container, time);
}

/** A list that overlaps a sandbox's creation may have seen it before its start. If it has died, the next list says so. */
function mayPredateStart({ sandboxes, creatingSandbox }: PodContext, { id, running }: SandboxFact, askedMs: number): boolean {
  const known = sandboxes.find(({ fact }) => fact.id === id);
  return !running && (known === undefined ? creatingSandbox : known.seenMs >= askedMs);
}

/** Of each container the newest two are remembered, and what the runtime still has. */
export function forgetOld(context: PodContext): void {
  context.containers = context.containers.filter((known) => {
    const newer = context.containers.filter((other) =>
      other.fact.name === known.fact.name && other.fact.attempt > known.fact.attempt);
    return !known.gone || newer.length < 2;
  });
}
