// A discrete-event run. A node that fails takes its replicas down at once, becomes NotReady after the detection
// time, and loses them after their toleration. The control plane is always available and takes no time.

import { policyPlugin } from '../../../actors/leader/scheduler/profile.ts';
import { filters } from '../../../actors/leader/scheduler/filters.ts';
import { Heap } from '../../../cluster/heap.ts';
import { limits } from '../../../cluster/limits.ts';
import { tolerates } from '../../../cluster/objects/taints.ts';
import type { Toleration } from '../../../cluster/objects/types.ts';
import type { Timings } from '../../../cluster/state/timings.ts';
import type { ScenarioNode } from '../../scenario/nodes.ts';
import { labLimits } from '../model/limits.ts';
import type { Measurement } from '../model/metrics.ts';
import type { Outage, Replica, Template } from '../model/types.ts';
import { Availability } from './availability.ts';
import { unreachable } from './cluster.ts';
import type { Binding, LabCluster } from './cluster.ts';
import { evictionBatches } from './eviction-batches.ts';
import type { BatchGate } from './eviction-batches.ts';

export interface TimelineOptions {
  readonly durationMs: number;
  readonly startupMs: number;
  readonly detectionMs: number;
  readonly timings: Timings;
}

interface Host {
  readonly node: ScenarioNode;
  readonly slots: Set<Slot>;
  /** Outages in progress; they may overlap. */
  outages: number;
  /** Counts changes between up and down, which cancel the host's timers. */
  epoch: number;
  /** The epoch in which it joined a batch of evictions. */
  evictedIn?: number;
}

/** A replica while it is wanted. */
interface Slot {
  readonly template: Template;
  binding: Binding | null;
  ready: boolean;
  /** When a failure took it down, until it has recovered. */
  lostAtMs: number | null;
}

interface Timer { readonly atMs: number; readonly order: number; readonly run: () => void }

const hourMs = 3_600_000;
const helpedByBinding = new Set([
  policyPlugin, ...filters.filter(({ helpedBy }) => helpedBy({ type: 'podChanged' })).map(({ name }) => name),
]);

export class Timeline {
  readonly #cluster: LabCluster;
  readonly #options: TimelineOptions;
  readonly #hosts: ReadonlyMap<string, Host>;
  readonly #batchWaitMs: BatchGate;
  readonly #notReady = new Set<Host>();
  readonly #timers = new Heap<Timer>((a, b) => a.atMs < b.atMs || (a.atMs === b.atMs && a.order < b.order));
  readonly #availability = new Availability();
  /** In order of arrival. */
  readonly #pending = new Set<Slot>();
  /** Templates that fit nowhere for now, and whether a change on one node may open another to them. */
  readonly #blocked = new Map<Template, boolean>();
  /** Nodes that lost a pod or changed their readiness since the last round of scheduling. */
  readonly #changed = new Set<string>();
  /** Evictions that wait because too many nodes are down. */
  readonly #deferred = new Set<Slot>();
  readonly #totals = { timers: 0, moved: 0, unplaced: 0, losses: 0, lostMs: 0 };
  #nowMs = 0;
  #started = false;

  constructor(cluster: LabCluster, options: TimelineOptions) {
    this.#cluster = cluster;
    this.#options = options;
    this.#batchWaitMs = evictionBatches(cluster.nodes.length, options.timings.evictionIntervalSeconds * 1000);
    this.#hosts = new Map(cluster.nodes.map((node) => [node.name, { node, slots: new Set(), outages: 0, epoch: 0 }]));
  }

  /** Replicas wanted from the start are placed and ready before time begins. */
  run(replicas: readonly Replica[], outages: readonly Outage[]): Measurement {
    for (const replica of replicas) {
      if (replica.untilMs > replica.fromMs) this.#at(replica.fromMs, () => this.#arrive(replica));
    }
    this.#runUntil(0);
    this.#started = true;
    for (const { node, fromMs } of outages) this.#at(fromMs, () => this.#fail(this.#host(node)));
    for (const { node, untilMs } of outages) this.#at(untilMs, () => this.#repair(this.#host(node)));
    const { durationMs } = this.#options, [unit, unitMs] = timeUnitFor(durationMs), points: [number, number][] = [];
    for (let point = 0; point <= labLimits.curvePoints; point++) {
      this.#runUntil(Math.round((durationMs * point) / labLimits.curvePoints));
      points.push([this.#nowMs / unitMs, this.#availability.missingMs / hourMs]);
    }
    const curve = { xLabel: `Time (${unit})`, yLabel: 'Replica-hours lost so far', points };
    return { metrics: this.#finish(), curve };
  }

  /** The services of the pods on each node. */
  placements(): ReadonlyMap<string, readonly (string | undefined)[]> {
    return new Map([...this.#hosts].map(([name, { slots }]) => [name, [...slots].map((s) => s.template.service?.name)]));
  }

  #finish(): Measurement['metrics'] {
    // A replica that never recovers counts with its wait so far.
    for (const slot of this.#pending) this.#endLoss(slot);
    for (const { slots } of this.#hosts.values()) for (const slot of slots) this.#endLoss(slot);
    const { moved, unplaced, losses, lostMs } = this.#totals;
    return {
      ...this.#availability.metrics(this.#cluster.capacity), podsMoved: moved, unplaced: unplaced + this.#pending.size,
      ...losses === 0 ? {} : { recovery: lostMs / losses / 1000 },
    };
  }

  #host(name: string): Host { return this.#hosts.get(name) as Host; }

  #at(atMs: number, run: () => void): void {
    if (atMs < this.#options.durationMs) this.#timers.push({ atMs, order: this.#totals.timers++, run });
  }

  /** Runs later, unless the host has failed or come back by then. */
  #unlessChanged(host: Host, afterMs: number, run: () => void): void {
    const { epoch } = host;
    this.#at(this.#nowMs + afterMs, () => {
      if (host.epoch === epoch) run();
    });
  }

  #runUntil(endMs: number): void {
    do {
      const nextMs = Math.min(this.#timers.peek()?.atMs ?? endMs, endMs);
      this.#availability.advance(nextMs - this.#nowMs, this.#cluster.allocated);
      this.#nowMs = nextMs;
      while (this.#timers.peek()?.atMs === nextMs) this.#timers.pop()?.run();
      this.#schedule();
    } while (this.#nowMs < endMs);
  }

  #schedule(): void {
    const changed = [...this.#changed];
    this.#changed.clear();
    for (const [template, spansNodes] of changed.length === 0 ? [] : this.#blocked) {
      if (spansNodes || this.#cluster.fitsOnAny(template, changed)) this.#blocked.delete(template);
    }
    for (let again = true; again;) {
      again = false;
      for (const slot of this.#pending) {
        if (this.#blocked.has(slot.template)) continue;
        const result = this.#cluster.place(slot.template);
        if (result.node === null) {
          this.#blocked.set(slot.template, result.filters.some((name) => helpedByBinding.has(name)));
        } else {
          this.#bind(slot, result);
          again = true;
        }
      }
      if (again) for (const [template, spansNodes] of this.#blocked) if (spansNodes) this.#blocked.delete(template);
    }
  }

  #arrive({ template, untilMs }: Replica): void {
    const slot: Slot = { template, binding: null, ready: false, lostAtMs: null };
    this.#availability.change(template.service, 1, 0);
    this.#pending.add(slot);
    this.#at(untilMs, () => {
      if (this.#pending.delete(slot)) this.#totals.unplaced += 1;
      this.#unbind(slot);
      this.#endLoss(slot);
      this.#availability.change(template.service, -1, slot.ready ? -1 : 0);
    });
  }

  #bind(slot: Slot, binding: Binding): void {
    const host = this.#host(binding.node);
    this.#pending.delete(slot);
    slot.binding = binding;
    host.slots.add(slot);
    // The scheduler may pick a failed node that it still believes to be ready.
    if (host.outages === 0) this.#start(slot, host);
  }

  #unbind(slot: Slot): void {
    if (slot.binding === null) return;
    this.#cluster.remove(slot.binding);
    this.#host(slot.binding.node).slots.delete(slot);
    this.#changed.add(slot.binding.node);
    slot.binding = null;
    this.#deferred.delete(slot);
  }

  #start(slot: Slot, host: Host): void {
    const becomeReady = (): void => {
      if (!host.slots.has(slot)) return;
      slot.ready = true;
      this.#availability.change(slot.template.service, 0, 1);
      this.#endLoss(slot);
    };
    if (this.#started) this.#unlessChanged(host, this.#options.startupMs, becomeReady);
    else becomeReady();
  }

  #endLoss(slot: Slot): void {
    if (slot.lostAtMs === null) return;
    this.#totals.losses += 1;
    this.#totals.lostMs += this.#nowMs - slot.lostAtMs;
    slot.lostAtMs = null;
  }

  #fail(host: Host): void {
    if (++host.outages > 1) return;
    host.epoch += 1;
    for (const slot of host.slots) {
      if (!slot.ready) continue;
      slot.ready = false;
      slot.lostAtMs = this.#nowMs;
      this.#availability.change(slot.template.service, 0, -1);
    }
    const { detectionMs, timings } = this.#options;
    this.#unlessChanged(host, Math.max(detectionMs, timings.nodeGraceSeconds * 1000), () => {
      this.#notReady.add(host);
      this.#cluster.setReady(host.node, false);
      this.#changed.add(host.node.name);
      for (const slot of host.slots) this.#unlessChanged(host, tolerationMs(slot, timings), () => this.#evict(slot));
    });
  }

  #repair(host: Host): void {
    if (--host.outages > 0) return;
    host.epoch += 1;
    for (const slot of host.slots) {
      this.#deferred.delete(slot);
      this.#start(slot, host);
    }
    if (!this.#notReady.delete(host)) return;
    this.#cluster.setReady(host.node, true);
    this.#changed.add(host.node.name);
    this.#at(this.#nowMs + limits.evictionRetryMs, () => {
      if (!this.#isDisrupted()) for (const slot of this.#deferred) this.#evict(slot);
    });
  }

  #evict(slot: Slot): void {
    if (slot.binding === null) return;
    if (this.#isDisrupted()) {
      this.#deferred.add(slot);
      return;
    }
    this.#deferred.delete(slot);
    const host = this.#host(slot.binding.node);
    const isExplicit = ownTolerations(slot).length > 0;
    const waitMs = isExplicit || host.evictedIn === host.epoch ? 0 : this.#batchWaitMs(this.#nowMs);
    if (waitMs > 0) {
      this.#unlessChanged(host, waitMs, () => this.#evict(slot));
      return;
    }
    if (!isExplicit) host.evictedIn = host.epoch;
    this.#unbind(slot);
    this.#pending.add(slot);
    this.#totals.moved += 1;
  }

  #isDisrupted(): boolean {
    const down = this.#notReady.size, all = this.#hosts.size;
    return down === all || (down > 2 && down * 100 >= all * limits.disruptedNodesPercent);
  }
}

const ownTolerations = ({ template }: Slot): readonly Toleration[] =>
  (template.spec.tolerations ?? []).filter((toleration) => tolerates(toleration, unreachable));

function tolerationMs(slot: Slot, timings: Timings): number {
  const own = ownTolerations(slot);
  if (own.length === 0) return timings.tolerationSeconds * 1000;
  return Math.max(0, Math.min(...own.map(({ tolerationSeconds = Infinity }) => tolerationSeconds))) * 1000;
}

function timeUnitFor(durationMs: number): readonly [string, number] {
  if (durationMs > 72 * hourMs) return ['days', 24 * hourMs];
  return durationMs > 2 * hourMs ? ['hours', hourMs] : ['minutes', 60_000];
}
