// A worker thread of the trial pool.

import { serveJobs } from '../world/threads.ts';
import type { Failure, Trial } from './report.ts';
import type { Snapshot } from './snapshot.ts';
import { runTrials } from './trial.ts';

export interface TrialRequest {
  readonly snapshot: Snapshot;
  readonly failures: readonly Failure[];
}

export type TrialReply = Trial[];

serveJobs(({ snapshot, failures }: TrialRequest): Promise<TrialReply> => runTrials(snapshot, failures));
