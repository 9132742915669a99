// Tells when an application has recovered, without knowing what it is for: it does again what it did regularly before
// the faults, such as printing a kind of line, syncing a file, or answering another pod.

import { scenarioLimits } from '../../limits.ts';
import type { AnyCluster } from '../any-cluster.ts';
import { stepOf } from '../faults/moments.ts';
import type { Moments } from '../faults/moments.ts';
import { serviceOf } from './targets.ts';

interface Habit {
  /** The slots of time in which it was seen while the habits were being learned. */
  slots: number;
  lastSlot: number;
  lastMs: number;
}

/** Replicas count as one, since a step that only their leader takes may move to another. */
type Habits = Map<string, Habit>;

const slotMs = 250;
const slotsOfHabit = 3;
/** Waiting for the last of many irregular habits would take long. */
const resumedShareMin = 0.75;

export class Progress {
  readonly #nowMs: () => number;
  /** By the pod's uid. */
  readonly #workloads = new Map<string | undefined, string>();
  readonly #habits = new Map<string, Habits>();
  /** By uid: when the pod last showed a habit. */
  readonly #lastActiveMs = new Map<string, number>();
  #isLearning = false;

  constructor({ events, pods, kernel, nowMs }: AnyCluster, moments: Moments) {
    this.#nowMs = nowMs;
    for (const { pod } of kernel?.programs() ?? []) this.#workloads.set(pod.metadata.uid, serviceOf(pod));
    moments.listeners.add((moment) => {
      this.#note(moment.pod.uid, stepOf(moment));
      return false;
    });
    pods.events.on('sdk', ({ pod, message }) => {
      if (message.type === 'assertion') this.#note(pod.uid, `asserts ${message.name}`);
    });
    events.on('activity', (activity) => {
      if (activity.kind === 'start')
        this.#workloads.set(activity.program.pod.metadata.uid, serviceOf(activity.program.pod));
      if (activity.kind !== 'receive') return;
      const { end, peer } = activity.socket;
      const sender = this.#workloads.get(peer?.end.pod);
      if (sender !== undefined && end.pod !== undefined && end.pod !== peer?.end.pod)
        this.#note(end.pod, `hears from ${sender}`);
    });
  }

  get hasHabits(): boolean {
    return this.#habits.values().some((habits) => habits.values().some(({ slots }) => slots >= slotsOfHabit));
  }

  beginLearning(): void {
    this.#isLearning = true;
  }

  endLearning(): void {
    this.#isLearning = false;
    this.#forget(({ slots }) => slots < slotsOfHabit);
  }

  /** Whether each workload has resumed most of its habits since then, and each of these pods one, if it ever had any. */
  hasResumed(sinceMs: number, uids: readonly string[]): boolean {
    const isBack = (uid: string): boolean => (this.#lastActiveMs.get(uid) ?? Infinity) >= sinceMs;
    return (
      uids.every(isBack) &&
      this.#habits.values().every((habits) => shareSince([...habits.values()], sinceMs) >= resumedShareMin)
    );
  }

  /** Forgets the habits that haven't come back, unless those are most. Then it returns one of them. */
  adapt(sinceMs: number): string | undefined {
    const all = [...this.#habits].flatMap(([workload, habits]) =>
      [...habits].map(([name, habit]) => ({ ...habit, text: `${workload}: ${name}` })),
    );
    if (shareSince(all, sinceMs) <= 1 / 2) return all.find(({ lastMs }) => lastMs < sinceMs)?.text;
    this.#forget(({ lastMs }) => lastMs < sinceMs);
    for (const [uid, lastMs] of this.#lastActiveMs) if (lastMs < sinceMs) this.#lastActiveMs.delete(uid);
    return undefined;
  }

  #forget(isOver: (habit: Habit) => boolean): void {
    for (const habits of this.#habits.values())
      for (const [name, habit] of habits) if (isOver(habit)) habits.delete(name);
  }

  #note(uid: string, name: string): void {
    const workload = this.#workloads.get(uid) ?? '';
    const habits: Habits = this.#habits.get(workload) ?? new Map();
    let habit = habits.get(name);
    if (habit === undefined) {
      if (!this.#isLearning || habits.size === scenarioLimits.eventKindsMax) return;
      habit = { slots: 0, lastSlot: -1, lastMs: 0 };
      this.#habits.set(workload, habits.set(name, habit));
    }
    const slot = Math.floor(this.#nowMs() / slotMs);
    if (this.#isLearning && slot !== habit.lastSlot) habit.slots += 1;
    habit.lastSlot = slot;
    habit.lastMs = this.#nowMs();
    if (habit.slots >= slotsOfHabit) this.#lastActiveMs.set(uid, habit.lastMs);
  }
}

const shareSince = (habits: readonly Habit[], sinceMs: number): number =>
  habits.length === 0 ? 1 : habits.filter(({ lastMs }) => lastMs >= sinceMs).length / habits.length;
