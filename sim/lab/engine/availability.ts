// Integrates wanted and ready replicas, services that are down, and allocated resources over simulated time.

import type { Measurement } from '../model/metrics.ts';
import type { Service } from '../model/types.ts';
import { allocationMetrics } from './cluster.ts';
import type { Amounts } from './cluster.ts';

export class Availability {
  readonly #services = new Map<string, { wanted: number; ready: number }>();
  readonly #now = { wanted: 0, missing: 0, down: 0 };
  /** Each quantity times the milliseconds for which it held. */
  readonly #sums = { ms: 0, wanted: 0, missing: 0, down: 0, cpu: 0, gpu: 0 };

  get missingMs(): number { return this.#sums.missing; }

  change(service: Service | null, wanted: number, ready: number): void {
    this.#now.wanted += wanted;
    this.#now.missing += wanted - ready;
    if (service === null) return;
    const counts = this.#services.get(service.name) ?? { wanted: 0, ready: 0 };
    const isDown = (): number => Number(counts.ready < Math.min(service.minReady, counts.wanted));
    this.#services.set(service.name, counts);
    this.#now.down -= isDown();
    counts.wanted += wanted;
    counts.ready += ready;
    this.#now.down += isDown();
  }

  advance(ms: number, allocated: Amounts): void {
    this.#sums.ms += ms;
    for (const key of ['wanted', 'missing', 'down'] as const) this.#sums[key] += ms * this.#now[key];
    for (const key of ['cpu', 'gpu'] as const) this.#sums[key] += ms * allocated[key];
  }

  metrics(capacity: Amounts): Measurement['metrics'] {
    const { ms, wanted, missing, down, cpu, gpu } = this.#sums, services = this.#services.size;
    return {
      unavailability: wanted === 0 ? 0 : (100 * missing) / wanted,
      ...services === 0 ? {} : { downtime: down / services / 1000 },
      ...allocationMetrics({ cpu: cpu / ms, gpu: gpu / ms }, capacity),
    };
  }
}
