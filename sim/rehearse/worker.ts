// A worker thread of the trial pool.

import { resolveOwnImportsQuickly } from '../world/own-imports.ts';
import { serveJobs } from '../world/threads.ts';
import type { Failure, Trial } from './report.ts';
import type { Snapshot } from './snapshot.ts';

export interface TrialRequest {
  readonly snapshot: Snapshot;
  readonly failures: readonly Failure[];
}

export type TrialReply = Trial[];

resolveOwnImportsQuickly();
const { runTrials } = await import('./trial.ts');

serveJobs(({ snapshot, failures }: TrialRequest): Promise<TrialReply> => runTrials(snapshot, failures));
