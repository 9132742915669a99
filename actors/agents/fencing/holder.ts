// Keeps one fenced pod's lease: renews it through the log, and passes each new deadline to the watchdog.
//
// The order of steps is what makes it safe. The watchdog guards the pod's containers before the Lease exists, and
// guards each new container before it starts. A deadline counts from before its renewal was sent.
// The Lease gets shorter again after a restart only once the watchdog has the earlier deadline.

import { fencingLimits } from '../../../cluster/limits/fencing.ts';
import { leaseSecondsOf } from '../../../cluster/objects/fencing.ts';
import type { LeaseTerms } from '../../../cluster/objects/fencing.ts';
import type { Pod } from '../../../cluster/objects/types.ts';
import type { GuardOrder } from '../../../cluster/ports/watchdog.ts';
import type { Recorder } from '../../core/recorder.ts';
import type { PeerServices, RuntimeResult } from '../../core/services.ts';
import { isGranted, renewalOp } from './renewal.ts';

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

export interface ContainerStart {
  readonly id: string;
  readonly sandbox: string;
  done(result: RuntimeResult): void;
}

export function createLeaseHolder(
  services: PeerServices,
  recorder: Recorder,
  pod: Pod,
  terms: LeaseTerms = { seconds: leaseSecondsOf(pod) ?? 0, volumes: [] },
): LeaseHolder {
  const { clock, host } = services,
    podUid = pod.metadata.uid;
  const leaseMs = terms.seconds * 1000;
  const intervalMs = Math.min(leaseMs / fencingLimits.renewalsPerLease, fencingLimits.renewalIntervalMsMax);
  /** At most one per container, because the kubelet waits for each start. */
  const waiting: ContainerStart[] = [];
  let phase: 'unguarded' | 'adopting' | 'guarded' | 'released' = 'unguarded';
  let deadlineMs = -Infinity;
  let timer: unknown = null;
  let renewalsInFlight = 0;
  let restart: { readonly seconds: number; done: (() => void) | null } | null = null;

  const isValid = (): boolean => services.nowMs() < deadlineMs;

  function renew(): void {
    if (timer !== null) clock.clearTimeout(timer);
    timer = clock.setTimeout(renew, intervalMs);
    if (services.isStale?.() === true) return;
    if (phase === 'unguarded') adopt();
    else if (phase === 'guarded') sendRenewal();
  }

  /** Containers may exist already, and a release without fencing may have started them. */
  function adopt(): void {
    phase = 'adopting';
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
    if (phase === 'released') return;
    phase = problem === null ? 'guarded' : 'unguarded';
    if (problem === null) renew();
    else fail(problem);
  }

  function sendRenewal(): void {
    const sentMs = services.nowMs(),
      seconds = restart?.seconds ?? terms.seconds;
    renewalsInFlight += 1;
    services.submit([renewalOp(services, pod, { ...terms, seconds })], null, (outcome) => {
      renewalsInFlight -= 1;
      if (phase === 'released') return;
      const reason = outcome.ok ? null : outcome.refusal.reason;
      if (isGranted(services.state(), pod, outcome)) extend(sentMs + seconds * 1000, seconds === restart?.seconds);
      else if (!outcome.ok && reason === 'Forbidden') fail(outcome.refusal.message);
      // After an election, only the oldest of the waiting renewals commits, and it has little time left.
      else if (reason === 'Conflict' && renewalsInFlight === 0) sendRenewal();
    });
  }

  function extend(untilMs: number, coversRestart: boolean): void {
    if (untilMs <= Math.max(deadlineMs, services.nowMs())) return;
    if (deadlineMs > -Infinity && !isValid()) {
      recorder.event(pod, 'Warning', 'Fenced', 'The pod was killed because its node could not renew its lease in time');
    }
    deadlineMs = untilMs;
    guard({ deadlineMs, renewed: true, sandboxes: [], containers: [] }, (problem) => {
      if (problem !== null) fail(problem);
      if (coversRestart) finishProlonging();
    });
    for (const request of waiting.splice(0)) start(request);
  }

  function start(request: ContainerStart): void {
    const { id, sandbox, done } = request;
    if (phase === 'released') return done(refusal('the pod has ended'));
    if (!isValid()) return void waiting.push(request);
    guard({ deadlineMs, renewed: true, sandboxes: [sandbox], containers: [id] }, (problem) => {
      if (problem !== null) done(refusal(problem));
      else if (isValid()) services.runtime({ call: 'start-container', id }, done);
      else start(request);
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
    recorder.event(pod, 'Warning', 'FencingFailed', problem);
    for (const { done } of waiting.splice(0)) done(refusal(problem));
  }

  function finishProlonging(): void {
    const done = restart?.done;
    if (restart !== null) restart.done = null;
    done?.();
  }

  return {
    renew,
    start,
    prolong(seconds, done) {
      if (seconds <= terms.seconds || terms.volumes.length === 0 || restart !== null) return done();
      restart = { seconds, done };
      renew();
    },
    release() {
      phase = 'released';
      deadlineMs = -Infinity;
      if (timer !== null) clock.clearTimeout(timer);
      for (const request of waiting.splice(0)) start(request);
      finishProlonging();
    },
  };
}

/** With this reason the kubelet tries the same container again, and doesn't count it as a crash. */
export const refusal = (problem: string): RuntimeResult => ({
  ok: false,
  failure: { reason: 'RuntimeUnavailable', message: `can't fence the pod: ${problem}`, retry: true },
});
