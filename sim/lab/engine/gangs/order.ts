// The order of the queue under a policy's `rank` or `order`. The queued gangs stay sorted, each with its description,
// because a policy with `order` is asked after every event.

import { lowerBound } from '../../../../cluster/state/order.ts';
import type { PolicyTask } from '../../../world/policy/lab-policy.ts';
import { preemptsByRank } from '../../model/types.ts';
import type { QueueOptions } from '../timeline/types.ts';
import type { Gang } from './gang.ts';
import { byPriority } from './waiting.ts';

export class QueueOrder {
  /** Whether the policy has a say in the order. */
  readonly isCustom: boolean;
  readonly #options: QueueOptions;
  readonly #includesPlaced: boolean;
  readonly #all: readonly Gang[];
  readonly #queued: Gang[] = [];
  readonly #described: PolicyTask[] = [];
  /** By the gang's id: its rank as of when it last joined the queue. */
  readonly #ranks: number[] = [0];
  #latest: readonly Gang[] = [];

  /** `all` holds the gangs by their ids, from 1. */
  constructor(options: QueueOptions, all: readonly Gang[]) {
    this.isCustom = (options.order ?? options.rank) !== undefined;
    this.#options = options;
    this.#includesPlaced = preemptsByRank(options.discipline);
    this.#all = all;
  }

  add(gang: Gang): void {
    if (!this.isCustom && !this.#includesPlaced) return;
    const task = this.#describe(gang);
    this.#ranks[gang.id] = this.#options.rank?.(task) ?? 0;
    const at = this.#indexOf(gang);
    this.#queued.splice(at, 0, gang);
    this.#described.splice(at, 0, task);
  }

  delete(gang: Gang): void {
    const at = this.#indexOf(gang);
    if (this.#queued[at] !== gang) return;
    this.#queued.splice(at, 1);
    this.#described.splice(at, 1);
  }

  /** The queued gangs in the order to try them. A preemptive queue's order also has the `placed` ones. */
  current(placed: Iterable<Gang>): readonly Gang[] {
    const { order } = this.#options;
    const gangs = this.#queued.slice();
    const tasks = order === undefined ? [] : this.#described.slice();
    // From the back, so that the indexes among the queued gangs hold.
    for (const gang of this.#includesPlaced ? [...placed].sort(this.#compare).reverse() : []) {
      const at = this.#indexOf(gang);
      gangs.splice(at, 0, gang);
      if (order !== undefined) tasks.splice(at, 0, this.#describe(gang));
    }
    if (order !== undefined && gangs.length > 1) {
      const answer = order(tasks);
      for (let at = 0; at < gangs.length; at++) gangs[at] = this.#all[(answer[at] as PolicyTask).id - 1] as Gang;
    }
    this.#latest = gangs;
    return gangs;
  }

  /** Asks the policy again, and returns whether its order differs from the last one. */
  hasChanged(placed: Iterable<Gang>): boolean {
    const before = this.#latest.filter(({ state }) => (this.#includesPlaced ? state !== 'ended' : state === 'queued'));
    return this.current(placed).some((gang, at) => gang !== before[at]);
  }

  #describe(gang: Gang): PolicyTask {
    const task = gang.describe();
    return this.#includesPlaced ? Object.assign(task, { running: gang.state === 'placed' }) : task;
  }

  #indexOf(gang: Gang): number {
    return lowerBound(this.#queued, (other) => this.#compare(other, gang));
  }

  readonly #compare = (a: Gang, b: Gang): number =>
    (this.#ranks[a.id] as number) - (this.#ranks[b.id] as number) || byPriority(a, b);
}
