// Runs a discrete-event simulation. After the timers of each instant have fired, the control plane evicts, schedules
// and plans moves, if it has a quorum. Its decisions take no simulated time.
//
// A run has three parts. The warm-up, before time 0, plays what is already under way when the window opens. Averages
// over time cover the window. After it, the run goes on until the tasks that arrived in the window have ended.

import { present } from '../../../cluster/assert.ts';
import { plannerLimits } from '../../../cluster/limits/planner.ts';
import { withMargin } from '../../../cluster/objects/records/memory/memory-estimates.ts';
import { labLimits } from '../model/limits.ts';
import type { Evidence, Measurement } from '../model/metrics.ts';
import { hourMs, queueCurve, replicaHoursLabel, timeUnitFor } from '../model/queue-curve.ts';
import { isSlow } from '../model/types.ts';
import type { Outage, Replica, Template } from '../model/types.ts';
import { requested } from '../model/use.ts';
import type { LabCluster } from './cluster.ts';
import { ClusterTime } from './gangs/outcome.ts';
import { GangQueue } from './gangs/queue.ts';
import { needlessTest } from './needless.ts';
import { Admission } from './admission.ts';
import { Clock } from './timeline/clock.ts';
import { learnedPeaks } from './timeline/estimates.ts';
import { Evictions } from './timeline/evictions.ts';
import { MeasuredTasks } from './measured-tasks.ts';
import { NodeSampler } from './timeline/node-sampler.ts';
import { Nodes } from './timeline/nodes.ts';
import { addOutageRows, addServiceRows, metricsOf, priorityMetrics } from './timeline/outcome.ts';
import { Pods } from './timeline/pods.ts';
import { Queue } from './timeline/queue.ts';
import { Repairs } from './timeline/repairs.ts';
import { Slowdowns } from './timeline/slowdowns.ts';
import type { TaskRecord } from './timeline/task.ts';
import { priorityOf } from './timeline/types.ts';
import type { Slot, TimelineOptions } from './timeline/types.ts';
import { Usage } from './timeline/usage.ts';

export type { TimelineOptions };

/** A run that stops when it is done uses only a part of its duration, so it pauses more often. */
const openStepsPerPoint = 10;

/** What follows the window is drawn in stretches that end at these multiples of it. Most runs need only the first. */
const stretchEnds = [1.25, 2, 4, labLimits.durationsMax];

export class Timeline {
  readonly #cluster: LabCluster;
  readonly #options: TimelineOptions;
  readonly #clock: Clock;
  readonly #pods: Pods;
  readonly #evictions: Evictions;
  readonly #nodes: Nodes;
  readonly #queue: Queue;
  readonly #repairs: Repairs;
  readonly #gangs: GangQueue | null;
  readonly #sampler: NodeSampler | null;
  readonly #slowdowns: Slowdowns;
  #admission: Admission | null = null;
  /** Null until the window has closed. */
  #measured: MeasuredTasks | null = null;
  #evidence: Omit<Evidence, 'isRandom'> = { outages: 0, halts: 0, costs: {} };
  #windowMs = 0;
  #clusterTime: ClusterTime | null = null;
  #withoutQuorumMs = 0;
  #tasksToCome = 0;

  constructor(cluster: LabCluster, options: TimelineOptions) {
    const clock = new Clock(options.sequel?.limitMs ?? options.durationMs);
    const pods = new Pods(cluster, clock, options);
    this.#cluster = cluster;
    this.#options = options;
    this.#clock = clock;
    this.#pods = pods;
    this.#evictions = new Evictions(cluster, clock, pods, options.timings);
    this.#nodes = new Nodes(cluster, clock, pods, this.#evictions, options);
    this.#queue = new Queue(cluster, clock, pods);
    this.#repairs = new Repairs(cluster, clock, pods, options);
    this.#slowdowns = new Slowdowns(clock, pods);
    this.#gangs = options.queue === undefined ? null : new GangQueue(cluster, clock, pods, this.#nodes, options.queue);
    const chartedMs = options.stopsWhenDone ? 1000 : options.durationMs;
    this.#sampler = options.chartsNodes ? new NodeSampler([...pods.hosts.values()], chartedMs) : null;
    if (options.history !== undefined) options.history.clock = clock;
  }

  /**
   * Runs the simulation. The initial replicas are placed first, and all except tasks with work to do start out
   * ready.
   */
  run(replicas: readonly Replica[], outages: readonly Outage[]): Measurement {
    const steps = this.runInSteps(replicas, outages);
    let step = steps.next();
    while (!step.done) step = steps.next();
    return step.value;
  }

  /** Like `run`, but pauses at each point of the curve. */
  *runInSteps(replicas: readonly Replica[], outages: readonly Outage[]): Generator<void, Measurement> {
    const { durationMs, drains = [], stopsWhenDone } = this.#options;
    const pods = this.#pods;
    const clock = this.#clock;
    const priorities = [...new Set(replicas.map(priorityOf))].sort((a, b) => a - b);
    const begun = outages.filter(({ fromMs }) => fromMs < durationMs);
    this.#begin(replicas, begun, priorities[0] ?? 0);
    if (clock.nowMs < 0) yield* this.#warmUp();

    const [unit, unitMs] = timeUnitFor(durationMs);
    const points: [number, number][] = [];
    const steps = labLimits.curvePoints * (stopsWhenDone ? openStepsPerPoint : 1);
    for (let step = 0; step <= steps && !this.#stops(); step++) {
      this.#runUntil(Math.round((durationMs * step) / steps));
      points.push([clock.nowMs / unitMs, pods.availability.missingMs / hourMs]);
      yield;
    }

    const nodeChart = this.#sampler?.finish(begun, drains, clock.nowMs);
    addOutageRows(pods, begun, clock.nowMs);
    const ofWindow = this.#closeWindow(priorities.length > 1);
    const measured = new MeasuredTasks(pods, this.#gangs?.all ?? [], this.#options);
    this.#measured = measured;
    yield* this.#follow();

    const { records, metrics, taskSummary } = measured.finish(this.#clusterTime);
    const curve =
      stopsWhenDone || replicas.some(({ logged }) => logged !== undefined)
        ? this.#queueCurve(records)
        : { xLabel: `Time (${unit})`, yLabel: replicaHoursLabel, points };
    const warnings = [
      ...this.#cluster.warnings(),
      ...pods.rows.warnings(),
      ...(this.#gangs?.stragglers.warnings() ?? []),
    ];
    return {
      metrics: { ...ofWindow, ...metrics },
      ...(taskSummary && { taskSummary }),
      details: pods.rows.details(),
      ...(warnings.length > 0 && { warnings }),
      curve,
      ...(nodeChart && { nodeChart }),
    };
  }

  /** Plans the run, and places the initial replicas. */
  #begin(replicas: readonly Replica[], outages: readonly Outage[], lowestPriority: number): void {
    const { preemption = true, briefOutageMs = 0, drains = [] } = this.#options;
    const startMs = startMsOf(replicas, outages);
    this.#clock.nowMs = startMs;
    this.#admission = new Admission(this.#cluster, replicas);
    if (preemption) this.#queue.preemptsAbove = lowestPriority;
    if (this.#gangs !== null) {
      const clusterTime = new ClusterTime(this.#cluster, replicas);
      this.#clusterTime = clusterTime;
      this.#gangs.prepare(replicas);
      this.#gangs.onResize = (gang, by) => clusterTime.resize(gang, by);
      this.#gangs.preemptsAbove = this.#queue.preemptsAbove;
    }
    const failures = outages.filter((outage) => !isSlow(outage));
    this.#options.history?.recall(failures, startMs);
    this.#evictions.isNeedless = needlessTest(failures, briefOutageMs);
    for (const template of new Set(replicas.map((replica) => replica.template))) this.#followUse(template);
    this.#planArrivals(replicas);
    for (const drain of drains) this.#nodes.planDrain(drain);
    this.#runInstant();
    this.#pods.hasBegun = true;
    this.#planOutages(outages.filter(({ untilMs }) => untilMs > startMs));
    // The gangs get their first round, even if nothing else happens in this instant.
    this.#clock.after(0, () => undefined);
  }

  *#warmUp(): Generator<void> {
    yield* this.#runWithPauses(0);
    this.#pods.openWindow();
    this.#clusterTime?.openWindow(this.#gangs?.all.map((gang) => gang.record()) ?? []);
    this.#evictions.halts = 0;
    this.#nodes.quorumLosses = 0;
  }

  /** Returns the metrics that cover the window. */
  #closeWindow(hasPriorities: boolean): Measurement['metrics'] {
    const pods = this.#pods;
    const gangs = this.#gangs?.all ?? [];
    this.#windowMs = this.#clock.nowMs;
    pods.closeWindow();
    for (const { state, podsMin, members } of gangs) {
      if (state !== 'ended') pods.totals.unplaced += Math.max(0, podsMin - members.size);
    }
    const metrics = {
      ...metricsOf(pods, this.#cluster.capacity, this.#windowMs),
      ...(hasPriorities && priorityMetrics(pods)),
      quorumLost: this.#withoutQuorumMs / 1000,
      ...this.#clusterTime?.metrics(
        gangs.map((gang) => gang.record()),
        this.#options.maySlow ?? false,
      ),
    };
    addServiceRows(pods);
    const { causes, quorumLosses } = this.#nodes;
    this.#evidence = {
      outages: [...causes].filter((sinceMs) => sinceMs >= 0).length,
      halts: this.#evictions.halts + quorumLosses,
      costs: pods.availability.ledger.binned(causes),
    };
    return metrics;
  }

  *#follow(): Generator<void> {
    const { sequel, durationMs } = this.#options;
    const clock = this.#clock;
    for (const factor of stretchEnds) {
      if (sequel === undefined || clock.nowMs >= sequel.limitMs || this.#stops()) return;
      const untilMs = Math.min(sequel.limitMs, Math.ceil(factor * durationMs));
      const drawn = sequel.draw(clock.nowMs, untilMs);
      if (drawn === null) return;
      this.#planArrivals(drawn.replicas);
      this.#planOutages(drawn.outages);
      yield* this.#runWithPauses(untilMs);
    }
  }

  *#runWithPauses(endMs: number): Generator<void> {
    const stepMs = Math.ceil((endMs - this.#clock.nowMs) / labLimits.curvePoints);
    while (this.#clock.nowMs < endMs && !this.#stops()) {
      this.#runUntil(Math.min(endMs, this.#clock.nowMs + stepMs));
      yield;
    }
  }

  #planArrivals(replicas: readonly Replica[]): void {
    const clock = this.#clock;
    for (const replica of replicas) {
      const { template, fromMs, untilMs, work } = replica;
      if (untilMs <= fromMs) continue;
      if (template.service === null) this.#tasksToCome += 1;
      const startsOutReady = work === undefined && fromMs === 0;
      clock.at(startsOutReady ? clock.nowMs : fromMs, () => this.#arrive(replica));
    }
  }

  #planOutages(outages: readonly Outage[]): void {
    const clock = this.#clock;
    const beginMsOf = ({ fromMs }: Outage): number => Math.max(clock.nowMs, fromMs);
    const failures = outages.filter((outage) => !isSlow(outage));
    for (const outage of failures) clock.at(beginMsOf(outage), () => this.#beginOutage(outage));
    for (const outage of failures) clock.at(outage.untilMs, () => this.#endOutage(outage));
    for (const outage of outages.filter(isSlow)) {
      this.#slowdowns.plan(outage);
      clock.at(beginMsOf(outage), () => this.#nodes.causes.add(outage.sinceMs ?? outage.fromMs));
    }
  }

  #queueCurve(tasks: readonly TaskRecord[]): Measurement['curve'] {
    const waits = tasks.map(({ arrivedMs, startedMs, endedMs }) => ({
      fromMs: arrivedMs,
      untilMs: startedMs ?? endedMs ?? arrivedMs,
    }));
    return queueCurve(waits, this.#windowMs);
  }

  #stops(): boolean {
    if (this.#measured !== null) return this.#measured.haveEnded();
    if (this.#options.stopsWhenDone !== true || this.#clock.nowMs <= 0) return false;
    return this.#tasksToCome + this.#pods.openTasks === 0 && this.#gangs?.isEmpty !== false;
  }

  /** After the run, the length of its window. It is less than the duration if the run stopped when it was done. */
  get windowMs(): number {
    return this.#windowMs;
  }

  /** Call it after the run. The outages that hit tasks count until then. */
  evidence(): Omit<Evidence, 'isRandom'> {
    const { workLost } = this.#pods.availability.ledger.binned(this.#nodes.causes);
    return { ...this.#evidence, costs: { ...this.#evidence.costs, ...(workLost && { workLost }) } };
  }

  /** The services of the pods on each node. */
  placements(): ReadonlyMap<string, readonly (string | undefined)[]> {
    return new Map(
      [...this.#pods.hosts].map(([name, { slots }]) => [name, [...slots].map((s) => s.template.service?.name)]),
    );
  }

  #arrive(replica: Replica): void {
    const { work } = replica;
    if (replica.template.service === null) this.#tasksToCome -= 1;
    if (work === undefined) return this.#pods.arrive(replica);
    const admission = present(this.#admission, 'the admission of a run that has begun');
    const template = admission.fittedTemplate(replica.template, work);
    const isTooLarge = admission.isTooLarge(template, work);
    if (this.#gangs !== null) this.#gangs.arrive({ ...replica, template, work }, isTooLarge);
    else if (isTooLarge) this.#pods.reject({ ...replica, work });
    else this.#pods.arrive(replica);
  }

  /** Services go first. Gangs wait until time begins, when the nodes that start out down have failed. */
  #schedule(): void {
    this.#gangs?.holdSpares();
    this.#queue.schedule();
    while (this.#pods.hasBegun && this.#gangs?.schedule()) this.#queue.schedule();
  }

  #followUse(template: Template): void {
    const { use, service } = template;
    if (use !== undefined) this.#pods.usage ??= new Usage(this.#cluster.nodes);
    if (use?.memory === undefined || service === null) return;
    const request = requested(template.spec, 'memory');
    let before = 0;
    for (const { atMs, bytes } of learnedPeaks(use.memory)) {
      this.#clock.at(atMs === 0 ? this.#clock.nowMs : atMs, () => {
        this.#cluster.setPeak(template, bytes);
        this.#reactToPeak(bytes < before, withMargin(Math.max(bytes, before)) > request);
        before = bytes;
      });
    }
  }

  /**
   * Handles a change in a service's estimated peak memory. Pending pods are retried only if they might fit now, because
   * scheduling is costly and a trace changes the estimates thousands of times.
   */
  #reactToPeak(hasFallen: boolean, exceedsRequest: boolean): void {
    const { filter, evaluate, plan } = this.#cluster.policy;
    const lacksRequest = ({ template }: Slot): boolean => requested(template.spec, 'memory') === 0;
    if (
      filter ||
      evaluate ||
      plan ||
      (hasFallen && this.#pods.pending.firsts().some(({ slot }) => lacksRequest(slot)))
    ) {
      this.#queue.retryAll();
      this.#repairs.wakeAfter(0);
    } else if (exceedsRequest) {
      this.#repairs.wakeForRunningPods();
    }
  }

  #beginOutage(outage: Outage): void {
    this.#nodes.fail(outage);
    // A policy may react to the failure of an empty node, which causes no pod event.
    if (this.#cluster.policy.plan) this.#repairs.wakeAfter(this.#nodes.notReadyAfterMs);
  }

  #endOutage(outage: Outage): void {
    this.#nodes.repair(outage);
    this.#repairs.wakeAfter(0);
    this.#repairs.wakeAfter(plannerLimits.stableMs);
  }

  /** Leaves the timers of `endMs` itself to the next call. */
  #runUntil(endMs: number): void {
    const clock = this.#clock;
    while (clock.nextMs < endMs) {
      this.#passTo(clock.nextMs);
      this.#runInstant();
      if (this.#stops()) return;
    }
    this.#passTo(endMs);
  }

  /** Lets time pass in which nothing happens. */
  #passTo(atMs: number): void {
    const { nowMs } = this.#clock;
    this.#clock.nowMs = atMs;
    if (nowMs < 0 || this.#measured !== null) return;
    const { availability, latestCause } = this.#pods;
    availability.advance(atMs - nowMs, this.#cluster.allocated);
    this.#clusterTime?.advance(atMs - nowMs, this.#nodes.down);
    this.#sampler?.sampleUntil(atMs);
    if (this.#nodes.quorum.holds) return;
    this.#withoutQuorumMs += atMs - nowMs;
    availability.ledger.charge('quorumLost', latestCause, atMs - nowMs);
  }

  #runInstant(): void {
    this.#clock.runTimers();
    if (!this.#nodes.quorum.holds) return;
    this.#evictions.review();
    this.#schedule();
    if (this.#gangs?.stragglers.review()) this.#schedule();
    if (this.#repairs.review()) this.#schedule();
  }
}

/** An outage that lasts into the window is played from its beginning, so that its failover isn't counted as new. */
function startMsOf(replicas: readonly Replica[], outages: readonly Outage[]): number {
  const earliestMs = (least: number, { fromMs }: Replica | Outage): number => Math.min(least, fromMs);
  return outages.filter(({ untilMs }) => untilMs > 0).reduce(earliestMs, replicas.reduce(earliestMs, 0));
}
