// Finds the out-of-memory kills that an engine has missed. systemd removes a container's cgroup as soon as it is empty,
// which on a busy host can be before the engine has read why. On cgroup v2, the pod's cgroup counts those kills too.

import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { kubeletLimits } from '../../../cluster/limits/kubelet.ts';
import type { ContainerFact } from '../../../cluster/ports.ts';
import { cgroupRoot } from './host-cgroups.ts';
import { isPodCgroup } from './pod-cgroup.ts';

export const killedExitCode = 137;

interface Reading {
  readonly kills: number;
  readonly atMs: number;
}

/** Blames a container if it was killed, and its pod's count has risen since the last exit in that pod. */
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

  /** Must be shown every container, since a pod that is older than this peer may have had kills already. */
  correct(fact: ContainerFact, podCgroup: string): ContainerFact {
    if (isPodCgroup(podCgroup)) this.#check(fact, podCgroup);
    return this.#victims.has(fact.id) ? { ...fact, oomKilled: true } : fact;
  }

  #check(fact: ContainerFact, podCgroup: string): void {
    const ofNewPod = fact.startedAtMs > this.#sinceMs ? { kills: 0, atMs: this.#sinceMs } : undefined;
    const last = this.#readings.get(podCgroup) ?? ofNewPod;
    const isNewExit = fact.state === 'exited' && fact.finishedAtMs > (last?.atMs ?? 0);
    if (last !== undefined && !isNewExit) return;
    const kills = this.#killsIn(podCgroup);
    this.#readings.delete(podCgroup);
    this.#readings.set(podCgroup, { kills, atMs: this.#nowMs() });
    if (last !== undefined && kills > last.kills && fact.exitCode === killedExitCode) this.#victims.add(fact.id);
    for (const kept of [this.#readings, this.#victims]) {
      const [oldest = ''] = kept.keys();
      if (kept.size > kubeletLimits.oomEventsKept) kept.delete(oldest);
    }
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
