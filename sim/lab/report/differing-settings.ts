// Names each setting in which the compared policies differ, since any of them may explain a difference in the results.

import { flatten } from '../experiment/settings.ts';
import type { Study } from '../experiment/study.ts';
import { table } from '../results/blocks.ts';
import type { Block } from '../results/blocks.ts';
import type { RunResult } from '../results/compare.ts';

/** `runs` are those of one case. A sweep's policies are compared at each of its values, and shown with all of them. */
export function differingSettings({ spec, points }: Study, runs: readonly RunResult[]): Block[] {
  const byPolicy = Map.groupBy(runs, ({ policy }) => points?.get(policy)?.policy ?? policy);
  if (byPolicy.size < 2) return [];
  const settings = [...byPolicy].map(([policy, own]) =>
    own.map((run) => run.settings ?? flatten(spec.policies[policy] ?? {})),
  );
  const names = new Set(settings.flat().flatMap((each) => Object.keys(each)));
  const rows = [...names]
    .map((name) => [name, ...settings.map((own) => [...new Set(own.map((each) => each[name] ?? '-'))].join(' / '))])
    .filter(([, ...values]) => new Set(values).size > 1);
  if (rows.length === 0) return [{ kind: 'remark', text: 'The policies differ in no setting.' }];
  const byRow = [['POLICY', ...byPolicy.keys()], ...rows];
  // Whichever is longer runs down the page.
  const isWide = byPolicy.size > rows.length;
  const transposed = (byRow[0] ?? []).map((_, at) => byRow.map((row) => row[at] ?? ''));
  return [
    table('Settings in which the policies differ', isWide ? transposed : [['SETTING', ...byPolicy.keys()], ...rows]),
  ];
}
