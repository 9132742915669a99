// Checks that a study's gangs and queues make sense with its clusters and workloads.

import { dirname } from 'node:path';
import type { ScenarioNode } from '../../scenario/file/nodes.ts';
import { printable } from '../../scenario/output/table.ts';
import type { PolicySpec } from '../model/schema.ts';
import { backfills, preemptsByRank, withinLabel } from '../model/types.ts';
import type { GangShape } from '../model/types.ts';
import type { Experiment } from './load.ts';
import { CodeInspector } from './own-code.ts';
import { mistake } from './section.ts';
import type { Section } from './section.ts';
import type { Workload } from './workload.ts';

interface TaskWithWork {
  readonly name: string;
  readonly gang: GangShape | undefined;
  readonly hasLimit: boolean;
}

const tasksWithWork = ({ tasks, traced }: Workload): TaskWithWork[] => [
  ...tasks.flatMap(({ name, work, gang, timeLimit }) => (work ? { name, gang, hasLimit: !!timeLimit } : [])),
  ...traced.flatMap(({ name = 'task', work }) => (work ? { name, gang: work.gang, hasLimit: !!work.limitMs } : [])),
];

export function checkGangs(workload: Workload, clusters: readonly (readonly ScenarioNode[])[], section: Section): void {
  const gangs = tasksWithWork(workload).flatMap(({ gang }) => gang ?? []);
  if (workload.fill !== undefined && gangs.length > 0) {
    throw mistake(section, ['fill'], 'it places single pods; remove it, or the gangs');
  }
  for (const within of new Set(gangs.flatMap((gang) => gang.within ?? []))) {
    if (clusters.every((nodes) => withinLabel(within, nodes) !== undefined)) continue;
    const advice = 'give each cluster "rackSize", or its nodes "zones" or "labels"';
    throw mistake(section, [], `a gang must lie within one ${printable(within)}, but no node has one; ${advice}`);
  }
}

/** The first policy, in any variant of a study, that would turn plain tasks into gangs of one. */
export function policyThatQueuesGangs(variants: readonly Experiment[]): string | undefined {
  const isPlain = ({ gang, hasLimit }: TaskWithWork): boolean => gang === undefined && !hasLimit;
  const workloads = variants.flatMap((each) => [...each.workloads.values()]);
  const [first] = variants;
  if (first === undefined || !workloads.some((each) => tasksWithWork(each).some(isPlain))) return undefined;
  const inspector = new CodeInspector(dirname(first.file), first.file);
  return variants
    .flatMap(({ spec }) => Object.entries(spec.policies))
    .find(
      ([, { queue, spares, scheduler }]) => (queue ?? spares) !== undefined || inspector.decidesOnTasks(scheduler),
    )?.[0];
}

export function noteHarmlessSlowness(workloads: ReadonlyMap<string, Workload>, section: Section): void {
  for (const [name, workload] of workloads) {
    if (tasksWithWork(workload).length === 0)
      section.note(`Slow nodes delay only tasks with "work", and the workload ${name} has none.`);
  }
}

/** A module or a program sees each task's time limit, so a fixed share of the work gives the work away. */
export function noteRevealedWork(
  { scheduler }: PolicySpec,
  workloads: ReadonlyMap<string, Workload>,
  section: Section,
): void {
  if (typeof scheduler === 'string' || (scheduler.module ?? scheduler.program) === undefined) return;
  const revealed = [...workloads.values()]
    .flatMap(({ tasks }) => tasks)
    .find(
      ({ timeLimit }) => timeLimit !== undefined && 'ofWork' in timeLimit && timeLimit.ofWork === timeLimit.ofWorkMax,
    );
  if (revealed === undefined) return;
  section.note(
    `The timeLimit of ${revealed.name} is a fixed share, so a policy can tell its work. A range such as 110%..300% hides it.`,
  );
}

export function checkQueue(policy: PolicySpec, workloads: ReadonlyMap<string, Workload>, section: Section): void {
  const field = (['queue', 'spares', 'progressWindow'] as const).find((each) => policy[each] !== undefined);
  if (field === undefined) return;
  const tasks = [...workloads.values()].flatMap((each) => (each.fill === undefined ? tasksWithWork(each) : []));
  if (tasks.length === 0) throw mistake(section, [field], 'it applies to tasks with "work", and no workload has one');
  if (preemptsByRank(policy.queue) && !policy.preemption) {
    throw mistake(section, ['preemption'], 'a preemptive queue needs it; remove one of the two');
  }
  const unlimited = tasks.find(({ hasLimit }) => !hasLimit);
  if (!backfills(policy.queue) || unlimited === undefined) return;
  const advice = 'give every task a timeLimit, and in a CSV file also a gangSize';
  throw mistake(section, ['queue'], `${printable(unlimited.name)} has no time limit to backfill by; ${advice}`);
}
