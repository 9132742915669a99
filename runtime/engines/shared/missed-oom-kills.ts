// Finds the out-of-memory kills that an engine has missed. systemd removes a container's cgroup as soon as it is empty,
// which on a busy host can be before the engine has read why. On cgroup v2, the pod's cgroup counts those kills too.

import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { kubeletLimits } from '../../../cluster/limits/kubelet.ts';
import type { ContainerFact } from '../../../cluster/ports.ts';
import { cgroupRoot } from './host-cgroups.ts';
import { isPodCgroup } from './pod-cgroup.ts';

export const killedExitCode = 137;

/** How long after a kill a busy engine may take to notice the exit. */
const exitDelayMsMax = 10_000;

interface Reading {
  readonly kills: number;
  readonly atMs: number;
  /** The two readings between which the count last rose. */
  readonly rise?: { readonly afterMs: number; readonly beforeMs: number } | undefined;
}

/** Blames a container if it got SIGKILL about when its pod's count rose. */
export class MissedOomKills {
  readonly #root: string;
  readonly #nowMs: () => number;
  readonly #sinceMs: number;
  /** By the pod's cgroup. */
  readonly #readings = new Map<string, Reading>();
  readonly #victims = new Set<string>();

  constructor(root: string = cgroupRoot, nowMs: () => number = Date.now) {
    this.#root = root;
    this.#nowMs = nowMs;
    this.#sinceMs = nowMs();
  }

  /**
   * Must be shown the running containers too, because each call reads the count, and so narrows down when it rose.
   * `wasSignalled` says that the engine has sent the container a signal, which explains its end.
   */
  correct(fact: ContainerFact, podCgroup: string, wasSignalled: boolean = false): ContainerFact {
    if (!isPodCgroup(podCgroup)) return fact;
    const reading = this.#read(podCgroup, fact);
    if (!wasSignalled && endedWithRise(fact, reading)) this.#victims.add(fact.id);
    for (const kept of [this.#readings, this.#victims]) {
      const [oldest = ''] = kept.keys();
      if (kept.size > kubeletLimits.oomEventsKept) kept.delete(oldest);
    }
    return this.#victims.has(fact.id) ? { ...fact, oomKilled: true } : fact;
  }

  #read(podCgroup: string, { startedAtMs }: ContainerFact): Reading {
    // A pod that is older than this peer may have had kills already.
    const ofNewPod = startedAtMs > this.#sinceMs ? { kills: 0, atMs: this.#sinceMs } : undefined;
    const last: Reading | undefined = this.#readings.get(podCgroup) ?? ofNewPod;
    const kills = this.#killsIn(podCgroup);
    const atMs = this.#nowMs();
    const rise = last !== undefined && kills > last.kills ? { afterMs: last.atMs, beforeMs: atMs } : last?.rise;
    // The pods that were seen last are the last to be forgotten.
    this.#readings.delete(podCgroup);
    this.#readings.set(podCgroup, { kills, atMs, rise });
    return { kills, atMs, rise };
  }

  #killsIn(podCgroup: string): number {
    try {
      const events = readFileSync(join(this.#root, podCgroup, 'memory.events'), 'utf8');
      return Number(/^oom_kill (\d+)$/m.exec(events)?.[1] ?? 0);
    } catch {
      // The host has cgroup v1, or the pod is gone.
      return 0;
    }
  }
}

function endedWithRise({ state, exitCode, startedAtMs, finishedAtMs }: ContainerFact, { rise }: Reading): boolean {
  if (rise === undefined || state !== 'exited' || exitCode !== killedExitCode) return false;
  return startedAtMs < rise.beforeMs && finishedAtMs > rise.afterMs && finishedAtMs < rise.beforeMs + exitDelayMsMax;
}
