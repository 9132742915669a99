// Keeps one fenced pod's lease: renews it through the log, and passes each new deadline to the watchdog.
//
// The order of steps is what makes it safe. The watchdog guards the pod's containers before the Lease exists, and
// guards each new container before it starts. A deadline counts from before its renewal was sent.
// The Lease gets shorter again after a restart only once the watchdog has the earlier deadline.

import { fencingLimits } from '../../../cluster/limits/fencing.ts';
import { fencedReason, isLeasedRun, leaseSecondsOf } from '../../../cluster/objects/records/nodes/fencing.ts';
import type { LeaseTerms } from '../../../cluster/objects/records/nodes/fencing.ts';
import type { Pod } from '../../../cluster/objects/types.ts';
import type { GuardOrder } from '../../../cluster/ports/watchdog.ts';
import type { Recorder } from '../../core/recorder.ts';
import { startRoot } from '../../core/root.ts';
import type { PeerServices, RuntimeResult } from '../../core/services.ts';
import type { ContainerStart } from '../agent.ts';
import { createLapseDiagnosis } from './lapse.ts';
import { leaseMachine } from './machine.ts';
import type { Grant } from './machine.ts';
import { isGranted, isLeftToWatchdog, mayChangeLength, renewalOp } from './renewal.ts';

export type { ContainerStart };

export interface LeaseHolder {
  /** Renews now, and at intervals from then on. */
  renew(): void;
  /** Starts the container as soon as the lease is valid. */
  start(start: ContainerStart): void;
  /** Lengthens the lease for a restart of the peer. Calls `done` once the watchdog knows, or the pod is released. */
  prolong(seconds: number, done: () => void): void;
  /** Stops renewing. The watchdog keeps the last deadline. */
  release(): void;
}

/** What this run of the peer has told the watchdog. It outlasts a holder that fails. */
export interface Guarding {
  /** A successor then renews at once, even if the engine doesn't answer. */
  isAdopted: boolean;
  /** Set once the lease has been lengthened for a restart. A successor must not shorten it. */
  restartSeconds: number | null;
  /** Why the fencing lease last expired. Null if it never has. */
  lapseCause?: () => string | null;
}

export function createLeaseHolder(
  services: PeerServices,
  recorder: Recorder,
  pod: Pod,
  terms: LeaseTerms = { seconds: leaseSecondsOf(pod) ?? 0, volumes: [] },
  guarding: Guarding = { isAdopted: false, restartSeconds: null },
): LeaseHolder {
  const { clock, host } = services;
  const { namespace, name, uid: podUid } = pod.metadata;
  const leaseMs = terms.seconds * 1000;
  /** The starts that haven't reached the engine, by container. */
  const starts = new Map<string, ContainerStart>();
  const prolonged: (() => void)[] = [];
  const intervalMs = Math.min(leaseMs / fencingLimits.renewalsPerLease, fencingLimits.renewalIntervalMsMax);
  const diagnosis = createLapseDiagnosis(services, intervalMs);
  let lastCause = guarding.lapseCause?.() ?? null;
  let renewalsInFlight = 0;
  let isReleased = false;

  const actor = startRoot(leaseMachine, {
    id: `lease/${namespace}/${name}/${podUid}`,
    clock,
    input: {
      intervalMs,
      nowMs: () => services.nowMs(),
      isStale: () => services.isStale?.() === true,
      isAdopted: () => guarding.isAdopted,
      adopt,
      sendRenewal,
      extend,
      reportFenced,
    },
  });
  const currentDeadlineMs = (): number => actor.snapshot().context.deadlineMs ?? -Infinity;
  const hasExpired = (): boolean => services.nowMs() >= (actor.snapshot().context.deadlineMs ?? Infinity);
  guarding.lapseCause = () => (hasExpired() ? diagnosis.cause() : lastCause);

  function reportFenced(): void {
    lastCause = diagnosis.cause();
    const message = 'The pod was killed because its node could not renew its lease in time';
    recorder.event(pod, 'Warning', fencedReason, message);
  }

  /** Containers may exist already, and a release without fencing may have started them. */
  function adopt(): void {
    services.runtime({ call: 'list' }, (result) => {
      if (!result.ok) return adopted(result.failure.message);
      const { sandboxes = [], containers = [] } = result.list ?? {};
      guard(
        {
          deadlineMs: services.nowMs() + leaseMs,
          renewed: false,
          sandboxes: sandboxes.filter((one) => one.pod.uid === podUid && one.running).map(({ id }) => id),
          containers: containers.filter((one) => one.pod.uid === podUid && one.state !== 'exited').map(({ id }) => id),
        },
        adopted,
      );
    });
  }

  function adopted(problem: string | null): void {
    if (isReleased) return;
    guarding.isAdopted = problem === null;
    actor.send({ type: problem === null ? 'adopted' : 'adoption.failed' });
    if (problem !== null) fail(problem);
  }

  function sendRenewal(): void {
    if (isLeftToWatchdog(services, pod, terms)) return diagnosis.withholding();
    const sentMs = services.nowMs();
    const seconds = guarding.restartSeconds ?? terms.seconds;
    diagnosis.renewing();
    renewalsInFlight += 1;
    services.submit([renewalOp(services, pod, { ...terms, seconds })], null, (outcome) => {
      renewalsInFlight -= 1;
      if (isReleased) return;
      const reason = outcome.ok ? null : outcome.refusal.reason;
      if (isGranted(services.state(), pod, outcome)) {
        actor.send({ type: 'granted', deadlineMs: sentMs + seconds * 1000, seconds });
      } else if (!outcome.ok && reason === 'Forbidden') fail(outcome.refusal.message);
      // After an election, only the oldest of the waiting renewals commits, and it has little time left.
      else if (reason === 'Conflict' && renewalsInFlight === 0) sendRenewal();
    });
  }

  function extend({ deadlineMs, seconds }: Grant): void {
    diagnosis.renewed();
    guard({ deadlineMs, renewed: true, sandboxes: [], containers: [] }, (problem) => {
      if (problem !== null) fail(problem);
      if (seconds === guarding.restartSeconds) finishProlonging();
    });
    for (const request of starts.values()) guardAndStart(request, deadlineMs);
  }

  function start(request: ContainerStart): void {
    if (isReleased) return request.done(refusal('the pod has ended'));
    // A kubelet that was restarted asks again.
    const earlier = starts.get(request.id);
    starts.set(request.id, request);
    earlier?.done(refusal('the start was requested again'));
    guardAndStart(request, currentDeadlineMs());
  }

  /** Without a valid lease, the start waits for the next renewal. */
  function guardAndStart(request: ContainerStart, deadlineMs: number): void {
    const { id, sandbox, done } = request;
    if (services.nowMs() >= deadlineMs) return;
    guard({ deadlineMs, renewed: true, sandboxes: [sandbox], containers: [id] }, (problem) => {
      if (starts.get(id) !== request) return;
      if (problem === null && services.nowMs() >= currentDeadlineMs()) return;
      starts.delete(id);
      if (problem === null) services.runtime({ call: 'start-container', id }, done);
      else done(refusal(problem));
      if (problem !== null) waive(problem);
    });
  }

  /** Tells the leader never to fail the pod over. The kubelet's next attempt then starts it without a fence. */
  function waive(problem: string): void {
    if (terms.isOptional !== true || isReleased) return;
    services.submit([renewalOp(services, pod, terms, problem)], null, (outcome) => {
      const effect = isLeasedRun(pod) ? 'The run will not fail over' : 'The pod may run twice if its node is cut off';
      if (outcome.ok) recorder.event(pod, 'Normal', 'NotFenced', `${effect}: ${problem}`);
    });
  }

  function guard(order: Omit<GuardOrder, 'podUid'>, done: (problem: string | null) => void): void {
    if (host?.ports.watchdog === undefined) return done('this node has no watchdog');
    const op = host.expect('watchdog', 2 * fencingLimits.watchdogTimeoutMs, (reply) =>
      done(reply === null ? 'the watchdog did not answer' : reply.problem),
    );
    host.ports.watchdog.guard(op, { podUid, volumes: terms.volumes, ...order });
  }

  function fail(problem: string): void {
    if (terms.isOptional !== true) recorder.event(pod, 'Warning', 'FencingFailed', problem);
    else if (starts.size > 0) waive(problem);
    refuseStarts(problem);
  }

  function refuseStarts(problem: string): void {
    const refused = [...starts.values()];
    starts.clear();
    for (const { done } of refused) done(refusal(problem));
  }

  function finishProlonging(): void {
    for (const done of prolonged.splice(0)) done();
  }

  return {
    renew: () => actor.send({ type: 'renew' }),
    start,
    prolong(seconds, done) {
      if (seconds <= terms.seconds || !mayChangeLength(terms) || prolonged.length > 0) return done();
      guarding.restartSeconds ??= seconds;
      prolonged.push(done);
      actor.send({ type: 'renew' });
    },
    release() {
      isReleased = true;
      actor.stop();
      refuseStarts('the node has stopped renewing its lease');
      finishProlonging();
    },
  };
}

/** With this reason the kubelet tries the same container again, and doesn't count it as a crash. */
export const refusal = (problem: string): RuntimeResult => ({
  ok: false,
  failure: { reason: 'RuntimeUnavailable', message: `can't fence the pod: ${problem}`, retry: true },
});
