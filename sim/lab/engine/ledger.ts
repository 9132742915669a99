// Charges each cost to the outage that caused it, to tell how many outages a result really rests on.

import { tally } from '../../../actors/leader/scheduler/tally.ts';
import type { Evidence, MetricName } from '../model/metrics.ts';

export class OutageLedger {
  readonly #costs = new Map<MetricName, Map<number, number>>();

  /** An outage is identified by the time at which it began. */
  charge(metric: MetricName, outage: number | null, cost: number): void {
    if (outage === null || cost === 0) return;
    const costs = this.#costs.get(metric) ?? new Map<number, number>();
    this.#costs.set(metric, costs);
    tally(costs, outage, cost);
  }

  moments(): Evidence['costs'] {
    return Object.fromEntries(
      [...this.#costs].map(([metric, costs]) => [
        metric,
        [...costs.values()].reduce(([sum = 0, squares = 0], cost) => [sum + cost, squares + cost ** 2], [0, 0]),
      ]),
    );
  }
}
