// A simulated member's processor core. An event occupies it for as long as the event really took, so that delays,
// backlogs and elections follow from what the code costs.

import { createHandshakeQueue } from '../../cluster/handshake-queue.ts';
import { connectionLimits } from '../../cluster/limits/connections.ts';
import type { SimScheduler } from '../../sim/world/ports/heap.ts';
import type { NetworkCosts, Thread } from '../../sim/world/ports/network/thread.ts';

export interface Usage {
  busyMs: number;
  longestEventMs: number;
  /** While false, events take no time. */
  isTimed: boolean;
}

/** The simulator has no sockets and no TLS, so their costs are assumed. */
const assumed: NetworkCosts = { handshakeMs: 3, messageMs: 0.03, kilobyteMs: 0.005 };

export function cpuMs(): number {
  const { user, system } = process.threadCpuUsage();
  return (user + system) / 1_000;
}

export function createTimedCore(scheduler: SimScheduler, usage: Usage): Thread {
  let batch: (() => void)[] = [];
  let arrived: (() => void)[] = [];
  let busyUntilMs = 0;
  let unpaidMs = 0;
  let isIdle = true;

  function next(): void {
    if (batch.length === 0) [batch, arrived] = [arrived.reverse(), []];
    const work = batch.pop();
    isIdle = work === undefined;
    if (work === undefined) return;
    const sinceMs = cpuMs();
    work();
    const tookMs = usage.isTimed ? cpuMs() - sinceMs + unpaidMs : 0;
    unpaidMs = 0;
    usage.busyMs += tookMs;
    usage.longestEventMs = Math.max(usage.longestEventMs, tookMs);
    busyUntilMs = scheduler.nowMs() + tookMs;
    scheduler.at(busyUntilMs, next);
  }

  function run(work: () => void): void {
    arrived.push(work);
    if (isIdle) scheduler.at(scheduler.nowMs(), next);
    isIdle = false;
  }

  const handshakes = createHandshakeQueue<() => boolean>({
    placesMax: connectionLimits.handshakesMax,
    nowMs: scheduler.nowMs,
    lagMs: () => Math.max(0, busyUntilMs - scheduler.nowMs()),
    isOpen: (isWaiting) => isWaiting(),
  });

  function shakeHands(isWaiting: () => boolean, done: (isAccepted: boolean) => void): void {
    unpaidMs += assumed.handshakeMs;
    run(() => {
      handshakes.finished(isWaiting);
      done(true);
    });
  }

  return {
    run,
    isBacklogged: handshakes.isBacklogged,
    charge(bytes) {
      unpaidMs += assumed.messageMs + (assumed.kilobyteMs * bytes) / 1_000;
    },
    handshake(isWaiting, done) {
      run(() => handshakes.add(isWaiting, (mayBegin) => (mayBegin ? shakeHands(isWaiting, done) : done(false))));
    },
  };
}
