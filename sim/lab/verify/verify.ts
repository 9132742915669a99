// Chooses the runs to repeat in the full simulator, and compares how it and the lab rank the policies.

import { limits } from '../../../cluster/limits.ts';
import { nameError } from '../../../cluster/objects/values/names.ts';
import { BadInput } from '../../world/artefact.ts';
import { textTable } from '../../scenario/output/table.ts';
import { scenarioLimits } from '../../scenario/limits.ts';
import { maySlow } from '../experiment/failures.ts';
import { partsOf } from '../experiment/load.ts';
import type { Experiment } from '../experiment/load.ts';
import { labLimits } from '../model/limits.ts';
import { caseTitle, compare } from '../results/compare.ts';
import type { Run, RunResult } from '../results/compare.ts';
import { figure, metricTitle } from '../results/text.ts';

/** Means this close count as a tie: the simulator's detection times and placements vary by themselves. */
const tieShare = 0.05;
/** Next to 0 no share would do, so means also tie within this many seconds, evictions or percent. */
const tieDistance = 0.01;

/** The rankings that are always compared. */
const usualMetrics: readonly string[] = ['downtime', 'needlessEvictions'];
/** The full simulator also measures these. They are compared if the study names them. */
const furtherMetrics: readonly string[] = ['unavailability', 'podsMoved'];

/** The same run in the full simulator. Throws `BadInput` if that can't repeat it. */
export function fullRun(experiment: Experiment, run: Run): Run {
  const {
    spec,
    nodes,
    workload,
    failures,
    settings: { scheduler, requests },
  } = partsOf(experiment, run);
  const obstacle = Object.entries({
    [`more than ${labLimits.verifiedNodesMax} nodes`]: nodes.length > labLimits.verifiedNodesMax,
    'a duration over 1d': spec.duration > scenarioLimits.durationMsMax,
    'slow nodes': maySlow(failures),
    'tasks, pod traces or fill': workload.tasks.length + workload.traced.length > 0 || workload.fill !== undefined,
    'failures from before the run': (failures.servers?.faults ?? failures.listed ?? failures.events)?.some(
      ({ fromMs }) => fromMs < 0,
    ),
    'a file of outages with "from"': Boolean(failures.replay?.from),
    'drained nodes': failures.events?.some(({ isDown }) => !isDown),
    maxPerNode: workload.groups.some(({ template }) => template.service?.maxPerNode !== undefined),
    'use or replaced requests': requests !== undefined || workload.groups.some(({ template }) => template.use),
    'node names that Kubernetes would refuse': nodes.some(({ name }) => nameError(name, 'subdomain') !== null),
    'the fgd policy': (typeof scheduler === 'string' ? scheduler : scheduler.policy) === 'fgd',
    'other limits of concurrency':
      spec.concurrency.pulls !== limits.imagePullsMax || spec.concurrency.startups !== undefined,
  }).find(([, applies]) => applies);
  if (obstacle !== undefined)
    throw new BadInput(`the full simulator can't repeat ${obstacle[0]}; verify a simpler copy`);
  return { ...run, id: `full-${run.id}`, full: true };
}

const isTie = (a: number, b: number): boolean => Math.abs(a - b) <= Math.max(tieShare * Math.max(a, b), tieDistance);

/** Two policies are ranked differently if one side tells them apart, and the other doesn't put them in that order. */
export function compareRankings(
  lab: readonly RunResult[],
  full: readonly RunResult[],
  named: readonly string[] = [],
): { text: string; agree: boolean } {
  const metrics = [...usualMetrics, ...furtherMetrics.filter((metric) => named.includes(metric))];
  const simulated = compare(full);
  const sections = compare(lab)
    .filter(({ metric }) => metrics.includes(metric))
    .map((own) => {
      const other = simulated.find((each) => caseTitle(each) === caseTitle(own) && each.metric === own.metric);
      const rows = own.policies.map(({ policy, mean }, at) => ({
        policy,
        lab: mean,
        full: other?.policies[at]?.mean ?? 0,
      }));
      const conflicts = rows.flatMap((a, at) =>
        rows
          .slice(at + 1)
          .filter(
            (b) =>
              Math.sign(a.lab - b.lab) !== Math.sign(a.full - b.full) &&
              !(isTie(a.lab, b.lab) && isTie(a.full, b.full)),
          )
          .map((b) => `${a.policy} and ${b.policy}`),
      );
      const ranking = (side: 'lab' | 'full'): string =>
        rows
          .toSorted((a, b) => a[side] - b[side])
          .map((row, at, all) =>
            at === 0 ? row.policy : `${isTie(row[side], all[at - 1]?.[side] ?? 0) ? '≈' : '<'} ${row.policy}`,
          )
          .join(' ');
      const table = textTable([
        ['POLICY', 'LAB', 'SIMULATOR'],
        ...rows.map((row) => [row.policy, figure(row.lab), figure(row.full)]),
      ]);
      const lines = [
        `${caseTitle(own)}: ${metricTitle(own)}`,
        ...table.split('\n'),
        `Lab:       ${ranking('lab')}`,
        `Simulator: ${ranking('full')}`,
        conflicts.length === 0 ? 'Same ranking.' : `Ranked differently: ${conflicts.join('; ')}.`,
      ];
      return { text: lines.join('\n  '), agree: conflicts.length === 0 };
    });
  return { text: sections.map(({ text }) => text).join('\n\n'), agree: sections.every(({ agree }) => agree) };
}
