// Integrates wanted and ready replicas, services that are down, and allocated resources over simulated time.

import { tally } from '../../../actors/leader/scheduler/tally.ts';
import { labLimits } from '../model/limits.ts';
import type { Evidence, Measurement, MetricName } from '../model/metrics.ts';
import type { Service } from '../model/types.ts';
import { allocationMetrics } from './cluster.ts';
import type { Amounts } from './cluster.ts';

interface Counts {
  wanted: number;
  ready: number;
  downMs: number;
  sinceMs: number;
  outage: number | null;
}

const isDown = ({ minReady }: Service, { ready, wanted }: Counts): boolean => ready < Math.min(minReady, wanted);

export class Availability {
  readonly ledger = new OutageLedger();
  readonly #services = new Map<string, Counts>();
  readonly #down = new Set<Counts>();
  readonly #now = { wanted: 0, missing: 0, down: 0 };
  /** Each quantity times the milliseconds for which it held. */
  readonly #sums = { ms: 0, wanted: 0, missing: 0, down: 0, cpu: 0, gpu: 0 };

  get missingMs(): number {
    return this.#sums.missing;
  }

  /** `outage` is the one to blame if the service goes down. */
  change(service: Service | null, wanted: number, ready: number, outage: number | null = null): void {
    this.#now.wanted += wanted;
    this.#now.missing += wanted - ready;
    if (service === null) return;
    const counts = this.#services.get(service.name) ?? { wanted: 0, ready: 0, downMs: 0, sinceMs: 0, outage };
    this.#services.set(service.name, counts);
    counts.wanted += wanted;
    counts.ready += ready;
    if (isDown(service, counts) === this.#down.has(counts)) return;
    if (this.#down.delete(counts)) this.#settle(counts);
    else this.#down.add(Object.assign(counts, { sinceMs: this.#sums.ms, outage }));
    this.#now.down = this.#down.size;
  }

  #settle(counts: Counts): void {
    const ms = this.#sums.ms - counts.sinceMs;
    counts.downMs += ms;
    counts.sinceMs = this.#sums.ms;
    this.ledger.charge('downtime', counts.outage, ms);
  }

  /** In seconds, as of the last call of `metrics`. */
  downtimeOf(service: string): number {
    return (this.#services.get(service)?.downMs ?? 0) / 1000;
  }

  advance(ms: number, allocated: Amounts): void {
    this.#sums.ms += ms;
    this.#sums.wanted += ms * this.#now.wanted;
    this.#sums.missing += ms * this.#now.missing;
    this.#sums.down += ms * this.#now.down;
    this.#sums.cpu += ms * allocated.cpu;
    this.#sums.gpu += ms * allocated.gpu;
  }

  metrics(capacity: Amounts): Measurement['metrics'] {
    for (const counts of this.#down) this.#settle(counts);
    const { ms, wanted, missing, down, cpu, gpu } = this.#sums,
      services = this.#services.size;
    return {
      unavailability: wanted === 0 ? 0 : (100 * missing) / wanted,
      ...(services === 0 ? {} : { downtime: down / services / 1000 }),
      ...allocationMetrics({ cpu: cpu / ms, gpu: gpu / ms }, capacity),
    };
  }
}

/** Charges each cost to the outage that caused it, to tell how many outages a result really rests on. */
class OutageLedger {
  readonly #costs = new Map<MetricName, Map<number, number>>();

  /** An outage is identified by the time at which it began. */
  charge(metric: MetricName, outage: number | null, cost: number): void {
    if (outage === null || cost === 0) return;
    const costs = this.#costs.get(metric) ?? new Map<number, number>();
    this.#costs.set(metric, costs);
    tally(costs, outage, cost);
  }

  clear(): void {
    this.#costs.clear();
  }

  /** Deals the outages' costs into bins in turn. `outages` are in order of time, and so the same for every policy. */
  binned(outages: Iterable<number>): Evidence['costs'] {
    const binsOf = (costs: ReadonlyMap<number, number>): number[] => {
      const bins: number[] = [];
      for (const [at, outage] of [...outages].entries()) {
        const bin = at % labLimits.costBinsMax;
        bins[bin] = (bins[bin] ?? 0) + (costs.get(outage) ?? 0);
      }
      return bins;
    };
    return Object.fromEntries([...this.#costs].map(([metric, costs]) => [metric, binsOf(costs)]));
  }
}
