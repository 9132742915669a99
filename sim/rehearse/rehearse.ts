// Rehearses every single failure of a cluster, then looks for fixes.

import { availableParallelism } from 'node:os';
import type { Inventory } from '../../sdk/inventory.ts';
import { BadInput } from '../artefact.ts';
import type { SchedulerSpec } from '../policy/load.ts';
import { loadScenario } from '../scenario/load.ts';
import type { ScenarioSource } from '../scenario/load.ts';
import { commandOf } from './fix.ts';
import { createPool } from './pool.ts';
import { findRemedy } from './remedy.ts';
import { isSurvived } from './report.ts';
import type { Findings, Rehearsal } from './report.ts';
import type { Snapshot } from './snapshot.ts';
import { fromInventory, fromScenario } from './sources.ts';
import type { Subject } from './sources.ts';
import { failuresOf } from './trial.ts';

export interface RehearseOptions {
  /** Also fail every pair of nodes. */
  readonly pairs?: boolean | undefined;
  /** Whether to look for fixes. True by default. */
  readonly fixes?: boolean | undefined;
  /** Threads. By default one for a small cluster, and otherwise one for each core. */
  readonly workers?: number | undefined;
  /** The scheduling policy, in place of the scenario's or the default. */
  readonly scheduler?: SchedulerSpec | undefined;
  /** Round 0 examines the cluster as it is; later rounds try fixes. */
  readonly onProgress?: (progress: { round: number; done: number; total: number }) => void;
}

/** Nodes times pods below which starting threads costs more than it saves. */
const parallelFrom = 200;
/** By default, because each thread holds a whole simulated cluster. */
const workersMax = 8;

export async function rehearse(source: ScenarioSource | Inventory, options: RehearseOptions = {}): Promise<Rehearsal> {
  const { snapshot, assumptions } = await subjectOf(source, options.scheduler);
  const isSmall = snapshot.nodes.length * snapshot.objects.pods.length < parallelFrom;
  const { workers = isSmall ? 1 : Math.min(availableParallelism(), workersMax) } = options;
  if (!Number.isInteger(workers) || workers < 1) throw new BadInput('the number of workers must be 1 or more');
  const pool = createPool(workers);
  let round = 0;

  async function examine(subject: Snapshot): Promise<Findings> {
    const failures = failuresOf(subject, options.pairs ?? false);
    const total = failures.length;
    const trials = await pool.run(subject, failures, (done) => options.onProgress?.({ round, done, total }));
    round += 1;
    const { applications } = subject;
    const survives = applications.every(({ ready, replicas }) => ready > 0 || replicas === 0) && trials.every(isSurvived);
    return { survives, applications, trials };
  }

  try {
    const original = { fixes: [], snapshot, findings: await examine(snapshot) };
    const { fixes, findings } = options.fixes === false ? original : await findRemedy(original, examine);
    return {
      ...original.findings,
      assumptions: [...assumptions, 'Applications don\'t depend on each other, and their containers stop promptly.'],
      fixes: fixes.map((fix) => ({ description: fix.description, command: commandOf(fix) })),
      afterFixes: fixes.length === 0 ? null : findings,
    };
  } finally {
    await pool.close();
  }
}

async function subjectOf(source: ScenarioSource | Inventory, scheduler: SchedulerSpec | undefined): Promise<Subject> {
  if (typeof source !== 'string' && 'objects' in source) return fromInventory(source, scheduler);
  const scenario = await loadScenario(source);
  return fromScenario(scheduler === undefined ? scenario : { ...scenario, scheduler, baseDir: '.' });
}
