// Sums the resource usage of each node's running pods, and measures how long it exceeds the node's capacity. A node's
// totals are updated only when its pods change, so a trace's samples need no timers.

import { present } from '../../../../cluster/assert.ts';
import { tally } from '../../../../actors/leader/scheduler/tally.ts';
import type { ScenarioNode } from '../../../scenario/file/nodes.ts';
import type { Measurement } from '../../model/metrics.ts';
import type { Template } from '../../model/types.ts';
import { amountIn, indexAt, requested, steady, usedResources } from '../../model/use.ts';
import type { Resource } from '../../model/use.ts';

interface Load {
  readonly node: ScenarioNode;
  readonly running: Map<Template, number>;
  sinceMs: number;
}

export class Usage {
  readonly #loads: ReadonlyMap<string, Load>;
  /** Usage integrated over time: each amount multiplied by its duration in milliseconds. */
  readonly #used = { cpu: 0, memory: 0 };
  readonly #shortMs = { cpu: 0, memory: 0 };
  /** The time for which each node ran at least one pod, summed over all nodes. */
  #busyMs = 0;

  constructor(nodes: readonly ScenarioNode[]) {
    this.#loads = new Map(nodes.map((node) => [node.name, { node, running: new Map(), sinceMs: 0 }]));
  }

  /** Updates the node's usage when a pod starts (`sign` is 1) or stops (-1). */
  count(node: string, template: Template, sign: 1 | -1, nowMs: number): void {
    const load = present(this.#loads.get(node), 'the node of a pod');
    this.#advance(load, nowMs);
    tally(load.running, template, sign);
  }

  metrics(endMs: number): Measurement['metrics'] {
    const loads = [...this.#loads.values()];
    for (const load of loads) this.#advance(load, endMs);
    const metrics: Measurement['metrics'] = {};
    for (const resource of usedResources) {
      const capacity = loads.reduce((sum, { node }) => sum + amountIn(node.capacity, resource), 0);
      metrics[`${resource}Used`] = (100 * this.#used[resource]) / (capacity * endMs || 1);
      metrics[`${resource}Shortage`] = (100 * this.#shortMs[resource]) / (this.#busyMs || 1);
    }
    return metrics;
  }

  #advance(load: Load, nowMs: number): void {
    if (load.running.size > 0 && nowMs > load.sinceMs) {
      this.#busyMs += nowMs - load.sinceMs;
      for (const resource of usedResources) this.#integrate(load, resource, nowMs);
    }
    load.sinceMs = Math.max(0, nowMs);
  }

  #integrate({ node, running, sinceMs }: Load, resource: Resource, untilMs: number): void {
    const capacity = amountIn(node.capacity, resource);
    const cursors = [...running].map(([{ use, spec }, pods]) => {
      const series = use?.[resource] ?? steady(requested(spec, resource));
      return { series, pods, at: indexAt(series, sinceMs) };
    });
    for (let fromMs = sinceMs; fromMs < untilMs;) {
      let demand = 0;
      let nextMs = untilMs;
      for (const cursor of cursors) {
        const { timesMs, values } = cursor.series;
        if (timesMs[cursor.at + 1] === fromMs) cursor.at += 1;
        demand += cursor.pods * (values[cursor.at] ?? 0);
        nextMs = Math.min(nextMs, timesMs[cursor.at + 1] ?? Infinity);
      }
      this.#used[resource] += Math.min(demand, capacity) * (nextMs - fromMs);
      if (demand > capacity) this.#shortMs[resource] += nextMs - fromMs;
      fromMs = nextMs;
    }
  }
}
