// Runs a discrete-event simulation. After the timers of each instant have fired, the control plane evicts, schedules
// and plans moves, if it has a quorum. Its decisions take no simulated time.

import { plannerLimits } from '../../../cluster/limits/planner.ts';
import { withMargin } from '../../../cluster/objects/records/memory/memory-estimates.ts';
import { labLimits } from '../model/limits.ts';
import type { Evidence, Measurement } from '../model/metrics.ts';
import { hourMs, queueCurve, timeUnitFor } from '../model/queue-curve.ts';
import { isSlow } from '../model/types.ts';
import type { Outage, Replica, Template } from '../model/types.ts';
import { requested } from '../model/use.ts';
import type { LabCluster } from './cluster.ts';
import { addGangRows, ClusterTime, gangMetrics, recordOf } from './gangs/outcome.ts';
import { GangQueue } from './gangs/queue.ts';
import { needlessTest } from './needless.ts';
import { Clock } from './timeline/clock.ts';
import { learnedPeaks } from './timeline/estimates.ts';
import { Evictions } from './timeline/evictions.ts';
import { NodeSampler } from './timeline/node-sampler.ts';
import { Nodes } from './timeline/nodes.ts';
import { addFinalRows, addOutageRows, metricsOf, priorityMetrics } from './timeline/outcome.ts';
import { Pods } from './timeline/pods.ts';
import { Queue } from './timeline/queue.ts';
import { Repairs } from './timeline/repairs.ts';
import { Slowdowns } from './timeline/slowdowns.ts';
import { summarizeTasks, summaryMetrics } from './timeline/task-summary.ts';
import { makespanMsOf, slownessMetrics } from './timeline/task.ts';
import { priorityOf } from './timeline/types.ts';
import type { Slot, TimelineOptions } from './timeline/types.ts';
import { Usage } from './timeline/usage.ts';

export type { TimelineOptions };

/** A run that stops when it is done uses only a part of its duration, so it pauses more often. */
const openStepsPerPoint = 10;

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
  #clusterTime: ClusterTime | null = null;
  #withoutQuorumMs = 0;
  #tasksToCome = 0;

  constructor(cluster: LabCluster, options: TimelineOptions) {
    const clock = new Clock(options.durationMs);
    const pods = new Pods(cluster, clock, options);
    this.#cluster = cluster;
    this.#options = options;
    this.#clock = clock;
    this.#pods = pods;
    this.#evictions = new Evictions(cluster, clock, pods, options.timings);
    this.#nodes = new Nodes(cluster, clock, pods, this.#evictions, options);
    this.#queue = new Queue(cluster, clock, pods);
    this.#repairs = new Repairs(cluster, clock, pods, options);
    this.#gangs = options.queue === undefined ? null : new GangQueue(cluster, clock, pods, this.#nodes, options.queue);
    const chartedMs = options.stopsWhenDone ? 1000 : options.durationMs;
    this.#sampler = options.chartsNodes ? new NodeSampler([...pods.hosts.values()], chartedMs) : null;
    if (options.history !== undefined) options.history.clock = clock;
  }

  /**
   * Runs the simulation. The initial replicas are placed before time 0, and all except tasks with work to do start out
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
    const { durationMs, preemption = true, briefOutageMs = 0, drains = [], stopsWhenDone } = this.#options;
    const pods = this.#pods;
    const clock = this.#clock;
    const priorities = [...new Set(replicas.map(priorityOf))].sort((a, b) => a - b);
    if (preemption) this.#queue.preemptsAbove = priorities[0] ?? 0;
    if (this.#gangs !== null) {
      const clusterTime = new ClusterTime(this.#cluster, replicas);
      this.#clusterTime = clusterTime;
      this.#gangs.prepare(replicas);
      this.#gangs.onResize = (gang, by) => clusterTime.resize(gang, by);
      this.#gangs.preemptsAbove = this.#queue.preemptsAbove;
    }
    const failures = outages.filter((outage) => !isSlow(outage));
    this.#options.history?.recall(failures);
    this.#evictions.isNeedless = needlessTest(failures, briefOutageMs);
    for (const template of new Set(replicas.map((replica) => replica.template))) this.#followUse(template);
    this.#planArrivals(replicas);
    for (const drain of drains) this.#nodes.planDrain(drain);
    this.#runUntil(0);
    pods.hasBegun = true;
    this.#planOutages(outages.filter(({ untilMs }) => untilMs > 0));

    const [unit, unitMs] = timeUnitFor(durationMs);
    const points: [number, number][] = [];
    const steps = labLimits.curvePoints * (stopsWhenDone ? openStepsPerPoint : 1);
    for (let step = 0; step <= steps && !this.#stops(); step++) {
      this.#runUntil(Math.round((durationMs * step) / steps));
      points.push([clock.nowMs / unitMs, pods.availability.missingMs / hourMs]);
      yield;
    }

    const nodeChart = this.#sampler?.finish(outages, drains, clock.nowMs);
    addOutageRows(pods, outages, clock.nowMs);
    const measured = this.#finish(priorities.length > 1);
    const curve =
      stopsWhenDone || replicas.some(({ logged }) => logged !== undefined)
        ? this.#queueCurve()
        : { xLabel: `Time (${unit})`, yLabel: 'Replica-hours lost so far', points };
    return { ...measured, curve, ...(nodeChart && { nodeChart }) };
  }

  #planArrivals(replicas: readonly Replica[]): void {
    for (const replica of replicas) {
      if (replica.untilMs <= replica.fromMs) continue;
      if (replica.template.service === null) this.#tasksToCome += 1;
      this.#clock.at(replica.fromMs, () => this.#arrive(replica));
    }
  }

  #planOutages(outages: readonly Outage[]): void {
    const clock = this.#clock;
    const failures = outages.filter((outage) => !isSlow(outage));
    for (const outage of failures) clock.at(Math.max(0, outage.fromMs), () => this.#beginOutage(outage));
    for (const outage of failures) clock.at(outage.untilMs, () => this.#endOutage(outage));
    const slowdowns = new Slowdowns(clock, this.#pods);
    for (const outage of outages.filter(isSlow)) {
      slowdowns.plan(outage);
      clock.at(Math.max(0, outage.fromMs), () => this.#nodes.causes.add(outage.sinceMs ?? outage.fromMs));
    }
  }

  #queueCurve(): Measurement['curve'] {
    const waits = this.#pods.tasks.map(({ arrivedMs, startedMs, endedMs }) => ({
      fromMs: arrivedMs,
      untilMs: startedMs ?? endedMs ?? arrivedMs,
    }));
    return queueCurve(waits, this.#clock.nowMs);
  }

  #stops(): boolean {
    if (this.#options.stopsWhenDone !== true || this.#clock.nowMs === 0) return false;
    return this.#tasksToCome + this.#pods.openTasks === 0 && this.#gangs?.isEmpty !== false;
  }

  #finish(hasPriorities: boolean): Omit<Measurement, 'curve'> {
    const pods = this.#pods;
    const isCutOff = this.#options.stopsWhenDone === true && !this.#stops();
    const { maySlow = false } = this.#options;
    const ofGangs = this.#finishGangs();
    pods.finish();
    const taskSummary = summarizeTasks(pods.tasks);
    const makespanMs = this.#tasksToCome > 0 ? undefined : makespanMsOf(pods.tasks);
    const metrics = {
      ...metricsOf(pods, this.#cluster.capacity, this.#clock.nowMs),
      ...(hasPriorities && priorityMetrics(pods)),
      quorumLost: this.#withoutQuorumMs / 1000,
      ...ofGangs,
      ...this.#clusterTime?.metrics(this.#gangs?.all ?? [], makespanMs, maySlow),
      ...(maySlow && slownessMetrics(pods.tasks)),
      ...summaryMetrics(taskSummary),
      ...(makespanMs !== undefined && { makespan: makespanMs / 1000 }),
    };
    addFinalRows(pods);
    const warnings = [
      ...this.#cluster.warnings(),
      ...pods.rows.warnings(),
      ...(this.#gangs?.stragglers.warnings() ?? []),
    ];
    if (isCutOff) warnings.push('the run reached its duration before the last task ended, so it has no makespan');
    return {
      metrics,
      ...(taskSummary && { taskSummary }),
      details: pods.rows.details(),
      ...(warnings.length > 0 && { warnings }),
    };
  }

  /** After the run, its length. */
  get nowMs(): number {
    return this.#clock.nowMs;
  }

  evidence(): Evidence {
    const { causes, quorumLosses } = this.#nodes;
    const halts = this.#evictions.halts + quorumLosses;
    return { outages: causes.size, halts, costs: this.#pods.availability.ledger.moments() };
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
    if (this.#gangs === null || work === undefined) this.#pods.arrive(replica);
    else this.#gangs.arrive({ ...replica, work });
  }

  #finishGangs(): Measurement['metrics'] {
    const gangs = this.#gangs?.all ?? [];
    for (const gang of gangs) {
      gang.end('cut-off');
      this.#pods.tasks.push(recordOf(gang));
    }
    addGangRows(gangs, this.#pods.rows);
    return gangMetrics(gangs);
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
      this.#clock.at(atMs, () => {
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

  #runUntil(endMs: number): void {
    const clock = this.#clock;
    const { quorum } = this.#nodes;
    do {
      const nextMs = Math.min(clock.nextMs, endMs);
      this.#pods.availability.advance(nextMs - clock.nowMs, this.#cluster.allocated);
      this.#clusterTime?.advance(nextMs - clock.nowMs, this.#nodes.down);
      if (!quorum.holds) this.#withoutQuorumMs += nextMs - clock.nowMs;
      this.#sampler?.sampleUntil(nextMs);
      clock.advanceTo(nextMs);
      if (!quorum.holds) continue;
      this.#evictions.review();
      this.#schedule();
      if (this.#gangs?.stragglers.review()) this.#schedule();
      if (this.#repairs.review()) this.#schedule();
    } while (clock.nowMs < endMs && !this.#stops());
  }
}
