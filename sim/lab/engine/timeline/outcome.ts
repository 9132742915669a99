// Computes the metrics of a run's window, and its detail rows for services, tasks and outages.

import { zoneLabel } from '../../../scenario/file/nodes.ts';
import type { DetailRows } from '../../model/details.ts';
import type { Measurement } from '../../model/metrics.ts';
import { rackLabel } from '../../model/types.ts';
import type { Outage } from '../../model/types.ts';
import { requested } from '../../model/use.ts';
import { meanOf } from '../../results/statistics.ts';
import type { Amounts } from '../cluster.ts';
import type { Pods } from './pods.ts';
import { sizeOf, slowdownOf } from './task-summary.ts';
import type { TaskRecord } from './task.ts';
import { neededBy, priorityOf } from './types.ts';
import type { Group } from './types.ts';

type Metrics = Measurement['metrics'];

export function metricsOf(pods: Pods, capacity: Amounts, endMs: number): Metrics {
  const { moved, planned, unplaced, needless, losses, lostMs } = pods.totals;
  const use = pods.usage?.metrics(endMs);
  return {
    ...pods.availability.metrics(capacity),
    podsMoved: moved,
    plannedMoves: planned,
    unplaced: unplaced + pods.pending.size,
    needlessEvictions: needless,
    ...(losses > 0 && { recovery: lostMs / losses / 1000 }),
    ...serviceMetrics(pods, (use?.memoryShortage ?? 0) > 0),
    ...use,
  };
}

const readyIn = ({ slots }: Group): number => [...slots].filter(({ ready }) => ready).length;
const isUp = (group: Group): boolean => readyIn(group) >= neededBy(group);
const percentTrue = (flags: readonly boolean[]): number => 100 * meanOf(flags.map(Number));

function serviceMetrics(pods: Pods, lackedMemory: boolean): Metrics {
  const groups = [...pods.groups.values()].filter(({ slots }) => slots.size > 0);
  if (groups.length === 0) return {};
  const critical = groups.filter(({ service }) => service.application !== undefined && service.critical !== false);
  const applications = [...Map.groupBy(critical, ({ service }) => service.application).values()];
  const isWhole = groups.every((group) => readyIn(group) === group.slots.size);
  return {
    servicesUp: percentTrue(groups.map(isUp)),
    survived: isWhole && !lackedMemory ? 100 : 0,
    ...(applications.length > 0 && { applicationsServed: percentTrue(applications.map((own) => own.every(isUp))) }),
  };
}

/**
 * Computes the number of preemptions, and the mean downtime of the highest-priority services. Call `metricsOf` first,
 * which finalizes the downtimes.
 */
export function priorityMetrics({ groups, availability, totals }: Pods): Metrics {
  const highest = groups.values().reduce((most, group) => Math.max(most, priorityOf(group)), -Infinity);
  const downtimes = [...groups.values()]
    .filter((group) => priorityOf(group) === highest)
    .map(({ service }) => availability.downtimeOf(service.name));
  return { preemptions: totals.preempted, ...(downtimes.length > 0 && { priorityDowntime: meanOf(downtimes) }) };
}

/** The columns are those of a study's own file of outages, so that another study can replay them. */
export function addOutageRows(pods: Pods, outages: readonly Outage[], endMs: number): void {
  const begun = outages.filter(({ fromMs }) => fromMs < endMs).sort((a, b) => a.fromMs - b.fromMs);
  for (const { node, fromMs, untilMs, action = 'kill', factor } of begun) {
    const { labels } = pods.host(node).node;
    const end = Number.isFinite(untilMs) ? untilMs / 1000 : null;
    pods.rows.add('nodeOutages', {
      node,
      zone: labels[zoneLabel],
      rack: labels[rackLabel],
      start: fromMs / 1000,
      end,
      action,
      factor,
    });
  }
}

/** Adds a detail row for each service. Call `metricsOf` first, which finalizes the downtimes. */
export function addServiceRows({ groups, rows, availability }: Pods): void {
  for (const group of groups.values()) {
    const { name, application, critical = true, minReady } = group.service;
    rows.add('services', {
      service: name,
      application,
      critical,
      priority: priorityOf(group),
      cpu: requested(group.template.spec, 'cpu') / 1000,
      memory: requested(group.template.spec, 'memory'),
      minReady,
      replicas: group.slots.size,
      ready: readyIn(group),
      up: isUp(group),
      downtime: availability.downtimeOf(name),
    });
  }
}

export function addTaskRows(tasks: readonly TaskRecord[], rows: DetailRows): void {
  const seconds = (ms: number | null): number | null => (ms === null ? null : ms / 1000);
  for (const task of tasks) {
    rows.add('tasks', {
      name: task.name,
      replica: task.number,
      arrived: seconds(task.arrivedMs),
      started: seconds(task.startedMs),
      completed: seconds(task.completedMs),
      work: seconds(task.work.ms),
      ran: seconds(task.ranMs),
      lost: seconds(task.lostMs),
      interruptions: task.interruptions,
      outcome: task.outcome,
      size: sizeOf(task),
      boundedSlowdown: slowdownOf(task),
      slow: seconds(task.slowMs),
    });
  }
}
