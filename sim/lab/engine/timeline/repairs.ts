// Periodically runs the planner, which moves or stops pods to improve their placement, and applies its plans. A policy
// may supply its own `plan`. Each call is a round. Planners are pure functions, so once the whole cluster has been
// examined without finding a plan, the rounds pause until something changes. For a plan that reads the clock, the time
// is such a change.

import type { Application, Plan } from '../../../../actors/leader/planner/plan.ts';
import { plannerLimits } from '../../../../cluster/limits/planner.ts';
import type { Pod } from '../../../../cluster/objects/types.ts';
import { repairIntervalSeconds } from '../../../../cluster/state/applications/repair.ts';
import type { Template } from '../../model/types.ts';
import type { Binding, LabCluster } from '../cluster.ts';
import type { FailureHistory } from '../history.ts';
import type { Clock } from './clock.ts';
import type { Pods } from './pods.ts';
import { neededBy } from './types.ts';
import type { Slot, TimelineOptions } from './types.ts';

export class Repairs {
  readonly #cluster: LabCluster;
  readonly #clock: Clock;
  readonly #pods: Pods;
  readonly #intervalMs: number;
  readonly #preempts: boolean;
  readonly #history: FailureHistory | undefined;
  #state: 'paused' | 'waiting' | 'due' = 'paused';
  #roundsLeft = 0;
  /** How many of the remaining planner runs (`#roundsLeft`) also try to make room for pending pods. */
  #roomRoundsLeft = 0;
  #turn = 0;
  #eventsSeen = 0;

  constructor(cluster: LabCluster, clock: Clock, pods: Pods, { timings, preemption = true, history }: TimelineOptions) {
    this.#cluster = cluster;
    this.#clock = clock;
    this.#pods = pods;
    this.#intervalMs = repairIntervalSeconds(timings, cluster.policy) * 1000;
    this.#preempts = preemption;
    this.#history = history;
  }

  /**
   * Resumes the periodic planner runs after a delay. Use it for changes that record no pod event, because `review`
   * notices only pod events.
   */
  wakeAfter(ms: number): void {
    if (this.#intervalMs > 0) this.#clock.after(ms, () => this.#wake());
  }

  /**
   * Runs the planner if it is due, and returns whether a plan was started. Call it after the scheduler has placed every
   * replica that fits.
   */
  review(): boolean {
    const { groups, totals } = this.#pods;
    if (this.#intervalMs === 0 || groups.size === 0) return false;
    const clockReads = this.#history?.clockReads;
    const hasPlanned = this.#state === 'due' && this.#runRound();
    const dependsOnTime = this.#cluster.policy.plan !== undefined && this.#history?.clockReads !== clockReads;
    if (hasPlanned || dependsOnTime || totals.events !== this.#eventsSeen) this.#wake();
    this.#eventsSeen = totals.events;
    if (this.#state === 'paused' && this.#roundsLeft > 0) {
      this.#state = 'waiting';
      this.#clock.at((Math.floor(this.#clock.nowMs / this.#intervalMs) + 1) * this.#intervalMs, () => {
        this.#state = 'due';
      });
    }
    return hasPlanned;
  }

  /**
   * Requests planner runs that consider only running pods. Call it after a change that can't make room for a pending
   * pod.
   */
  wakeForRunningPods(): void {
    const { groups, hosts } = this.#pods;
    const pages = Math.ceil(Math.max(groups.size, hosts.size) / plannerLimits.examinedMax);
    this.#roundsLeft = this.#cluster.policy.plan === undefined ? pages : 1;
  }

  #wake(): void {
    this.wakeForRunningPods();
    this.#roomRoundsLeft = this.#roundsLeft;
  }

  #runRound(): boolean {
    this.#state = 'paused';
    this.#roundsLeft -= 1;
    this.#turn += 1;
    let plans = 0;
    const waiting = this.#roomRoundsLeft > 0 ? this.#waitingPods() : new Map<Pod, Slot>();
    this.#roomRoundsLeft -= 1;
    while (plans < plannerLimits.plansPerRound && this.#pods.moves.size < plannerLimits.movesMax) {
      const plan = this.#cluster.plan({
        waiting: [...waiting.keys()],
        turn: this.#turn,
        preempts: this.#preempts,
        applicationOf: (owner) => this.#applicationOf(owner),
        isStable: (node) => this.#isStable(node),
      });
      if (plan === null) break;
      plans += 1;
      const leaving = this.#carryOut(plan);
      if (plan.waiting === undefined) continue;
      this.#pods.nominate(waiting.get(plan.waiting.pod) as Slot, { ...plan.waiting, leaving });
      waiting.delete(plan.waiting.pod);
    }
    return plans > 0;
  }

  /** The pending pods that have no room reserved. Of the tasks that share a template, only the first is included. */
  #waitingPods(): Map<Pod, Slot> {
    const waiting = new Map<Pod, Slot>();
    const seen = new Set<Template>();
    const { pending, nominations } = this.#pods;
    for (const { slot } of nominations.size > 0 ? pending.all() : pending.firsts()) {
      if (nominations.has(slot) || (slot.group === null && seen.has(slot.template))) continue;
      seen.add(slot.template);
      waiting.set(this.#cluster.waitingPod(slot.template, `${slot.name}.${slot.number}`), slot);
    }
    return waiting;
  }

  #isStable(node: string): boolean {
    const { readySinceMs, outages } = this.#pods.host(node);
    return outages === 0 && readySinceMs !== null && this.#clock.nowMs - readySinceMs >= plannerLimits.stableMs;
  }

  #applicationOf(owner: string): Application | null {
    const group = this.#pods.groups.get(owner);
    if (group === undefined) return null;
    const podsOf = (slots: readonly Slot[]): Pod[] =>
      slots.map(({ binding }) => this.#cluster.podOf(binding as Binding));
    const ready = [...group.slots].filter(({ listed }) => listed);
    const isMoving = this.#pods.moves.keys().some((slot) => slot.group === group);
    const free =
      isMoving || group.service.staysPut ? [] : ready.filter(({ restsUntilMs }) => restsUntilMs <= this.#clock.nowMs);
    return {
      wanted: group.slots.size,
      needed: neededBy(group),
      ranBefore: group.hasRun,
      ready: podsOf(ready),
      movable: group.service.neverSurges ? [] : podsOf(free),
      stoppable: podsOf(free),
    };
  }

  /** Applies the plan, and returns the replicas that it moves or stops. */
  #carryOut({ moves, reason }: Plan): Slot[] {
    const pods = this.#pods;
    return moves.map(({ pod, to }) => {
      const slot = pods.slotOf(this.#cluster.bindingOf(pod));
      if (to !== null) {
        this.#move(slot, to, reason);
      } else {
        pods.displace(slot, 'gave-way', pods.latestCause, reason);
        pods.totals.planned += 1;
      }
      return slot;
    });
  }

  #move(slot: Slot, to: string, reason: string): void {
    const { nowMs } = this.#clock;
    slot.restsUntilMs = nowMs + plannerLimits.restMs;
    this.wakeAfter(plannerLimits.restMs);
    const binding = this.#cluster.place(slot.template, nowMs, to);
    if (binding.node === null) return;
    // Skip the move if the pod no longer fits its target. The planner doesn't track individual GPUs, so two moves may
    // want the same one.
    if (binding.node === to) this.#pods.move(slot, binding, reason);
    else this.#cluster.remove(binding);
  }
}
