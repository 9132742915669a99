// Ties simulated time to real time, so that real programs can take part in a simulation.

import { setImmediate } from 'node:timers/promises';
import { serveLimits } from './limits.ts';

export interface Pace {
  /** For the event loop: waits for the next turn, and resolves to the simulated time up to which the world may run. */
  next(nowMs: number): Promise<number>;
  /** Ends the start-up, which runs as fast as it can. Time lost in a pause longer than `lagMsMax` is not made up for. */
  start(speed: number, lagMsMax?: number): void;
  /** A client has done something, so take turns quickly for a while. */
  nudge(): void;
  /** Runs as fast as possible up to this simulated time. */
  skipTo(ms: number): void;
  /** Resolves after the next turn. */
  tick(): Promise<void>;
}

export function createPace(): Pace {
  let speed = Infinity,
    lagMsMax = Infinity,
    targetMs = 0;
  let turnedAt = performance.now(),
    nudgedAt = -Infinity;
  let ticked = Promise.withResolvers<void>();
  let wake = (): void => {};

  function nap(): Promise<void> {
    const { activeMs, activeTickMs, idleTickMs } = serveLimits;
    return new Promise((resolve) => {
      const timer = setTimeout(resolve, performance.now() - nudgedAt < activeMs ? activeTickMs : idleTickMs);
      wake = () => {
        clearTimeout(timer);
        resolve();
      };
    });
  }

  return {
    async next(nowMs) {
      ticked.resolve();
      ticked = Promise.withResolvers();
      // Whoever has just been woken may call `start` or `skipTo`.
      await setImmediate();
      if (speed === Infinity) return Infinity;
      if (nowMs >= targetMs) await nap();
      const elapsedMs = performance.now() - turnedAt;
      turnedAt += elapsedMs;
      return (targetMs = Math.max(targetMs, nowMs) + Math.min(elapsedMs, lagMsMax) * speed);
    },
    start(wanted, lag = Infinity) {
      speed = wanted;
      lagMsMax = lag;
      turnedAt = performance.now();
    },
    nudge() {
      nudgedAt = performance.now();
      wake();
    },
    skipTo(ms) {
      targetMs = Math.max(targetMs, ms);
      wake();
    },
    tick: () => ticked.promise,
  };
}
