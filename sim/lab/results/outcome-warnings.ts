// Names the tasks that a policy didn't complete, and the setting that bears on each outcome.

import { plural } from '../../scenario/output/table.ts';
import { namesShownMax } from '../model/outcomes.ts';
import type { Outcome } from '../model/outcomes.ts';
import type { RunResult } from './compare.ts';

const explanations: readonly (readonly [Outcome, string, string])[] = [
  ['timed-out', 'timed out', 'timeLimit includes startup and checkpoints; see also "requeue".'],
  ['left', 'left unfinished', 'A task gives up after "for", or at the time in the column "end".'],
  [
    'never-started',
    'never started',
    'The cluster has too little CPU, memory or GPU capacity, or stayed busy until the run ended.',
  ],
  ['stuck', 'lacked nodes at the end', 'After a failure or a preemption, no node had room again.'],
];

const holdAdvice = ' A gang that loses a node keeps its others, unless it has "hold".';

/** `runs` are those of one policy in one case. */
export function outcomeWarnings(runs: readonly RunResult[]): string[] {
  const summaries = runs.flatMap(({ taskSummary }) => taskSummary ?? []);
  return explanations.flatMap(([outcome, what, why]) => {
    const count = summaries.reduce((sum, { groups: [all] }) => sum + (all?.counts[outcome] ?? 0), 0);
    if (count === 0) return [];
    const names = [...new Set(summaries.flatMap((summary) => summary.names[outcome] ?? []))];
    const shown = `${names.slice(0, namesShownMax).join(', ')}${names.length > namesShownMax ? ' and others' : ''}`;
    const isOfGang = summaries.some(({ groups }) =>
      groups.some(({ sizeClass, counts }) => sizeClass && counts[outcome]),
    );
    return `${plural(count, 'task')} ${what} (${shown}). ${why}${outcome === 'stuck' && isOfGang ? holdAdvice : ''}`;
  });
}
