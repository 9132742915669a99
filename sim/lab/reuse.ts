// Forgets the saved runs of users' code that may have changed since. A run's id can't cover that code, because a shard in
// a pod must arrive at the same id from the policy's own file alone.

import { readFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { z } from 'zod';
import { partsOf } from './experiment/load.ts';
import { CodeInspector } from './experiment/own-code.ts';
import type { OwnCode } from './experiment/own-code.ts';
import type { Study } from './experiment/study.ts';
import type { Run } from './results/compare.ts';
import { forgetResult, writeWhole } from './results/store.ts';

/** The code behind each run that has any of the user's, by the run's id. */
export type CodeOfRuns = ReadonlyMap<string, OwnCode>;

export function codeOfRuns(study: Study, runs: readonly Run[]): CodeOfRuns {
  if ('scenarios' in study) return study.code;
  const inspector = new CodeInspector(dirname(study.file), study.file);
  const byPolicy = new Map<string, OwnCode | undefined>();
  const codeOf = (run: Run): OwnCode | undefined =>
    byPolicy.getOrInsertComputed(run.policy, () => inspector.codeOf(partsOf(study, run).settings.scheduler));
  return new Map(runs.flatMap((run) => [codeOf(run) ?? []].flat().map((code) => [run.id, code] as const)));
}

/** Call it before the runs are executed. */
export function forgetOutdated(dir: string, runs: readonly Run[], code: CodeOfRuns): void {
  const saved = savedFingerprints(dir);
  for (const run of runs) {
    const own = code.get(run.id);
    if (own !== undefined && own.fingerprint !== saved[run.id]) forgetResult(dir, run);
  }
  noteCode(dir, code, 'running');
}

/** Once a study is `finished`, the runs of code that can't be traced are never reused. */
export function noteCode(dir: string, code: CodeOfRuns, phase: 'running' | 'finished'): void {
  const saved = savedFingerprints(dir);
  for (const [id, { fingerprint, isTraced }] of code) {
    if (fingerprint !== null && (isTraced || phase === 'running')) saved[id] = fingerprint;
    else delete saved[id];
  }
  writeWhole(pathIn(dir), `${JSON.stringify(saved)}\n`);
}

const pathIn = (dir: string): string => join(dir, 'runs', 'code.json');

function savedFingerprints(dir: string): Record<string, string> {
  try {
    return z.record(z.string(), z.string()).parse(JSON.parse(readFileSync(pathIn(dir), 'utf8')));
  } catch {
    // Without the file, every run of a user's code is repeated.
    return {};
  }
}
