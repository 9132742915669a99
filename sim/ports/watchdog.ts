// The simulated watchdog. It belongs to the host, so it keeps working while the peer is dead or paused, and while
// the container engine is down.

import { fencingLimits } from '../../cluster/limits/fencing.ts';
import type { ClockPort, HostEvent } from '../../cluster/ports.ts';
import type { WatchdogPort } from '../../cluster/ports/watchdog.ts';
import type { SimHost } from './containers.ts';
import type { SimScheduler } from './heap.ts';

export interface SimWatchdog {
  /** The port for one run of the peer. */
  open(clock: Pick<ClockPort, 'nowMs'>, deliver: (event: HostEvent<'watchdog'>) => void): WatchdogPort;
}

/** The deadline is in the world's time. */
interface GuardedPod { deadlineMs: number; readonly ids: Set<string> }

export function createSimWatchdog(scheduler: SimScheduler, host: () => SimHost, driftPpm: () => number): SimWatchdog {
  const pods = new Map<string, GuardedPod>();

  function enforce({ deadlineMs, ids }: GuardedPod): void {
    if (scheduler.nowMs() < deadlineMs) return;
    for (const { id, state } of host().inspect().containers) {
      if (!ids.has(id)) continue;
      // A start that is still on its way must fail.
      if (state === 'created') host().lose(id);
      else host().exit(id, 137);
    }
    for (const id of ids) host().killSandbox(id);
  }

  return {
    open: (clock, deliver) => ({
      guard(op, order) {
        const nowMs = scheduler.nowMs();
        const deadlineMs = nowMs + (order.deadlineMs - clock.nowMs()) / (1 + driftPpm() / 1e6);
        const pod = pods.get(order.podUid) ?? { deadlineMs, ids: new Set<string>() };
        pods.set(order.podUid, pod);
        if (order.renewed) pod.deadlineMs = Math.max(pod.deadlineMs, deadlineMs);
        for (const id of [...order.sandboxes, ...order.containers]) pod.ids.add(id);
        const { watchdogIntervalMs } = fencingLimits;
        scheduler.at(Math.max(nowMs, pod.deadlineMs) + watchdogIntervalMs, () => enforce(pod));
        scheduler.at(nowMs + watchdogIntervalMs, () => deliver({ type: 'host', port: 'watchdog', op, event: { problem: null } }));
      },
    }),
  };
}
