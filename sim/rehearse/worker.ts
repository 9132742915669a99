// A worker thread of the trial pool.

import { parentPort } from 'node:worker_threads';
import { BadInput } from '../artefact.ts';
import type { Failure, Trial } from './report.ts';
import type { Snapshot } from './snapshot.ts';
import { runTrial } from './trial.ts';

export type TrialReply = Trial | { readonly badInput: string };

parentPort?.on('message', async ({ snapshot, failure }: { snapshot: Snapshot; failure: Failure }) => {
  const reply: TrialReply = await runTrial(snapshot, failure).catch((error: unknown) => {
    if (error instanceof BadInput) return { badInput: error.message };
    throw error;
  });
  parentPort?.postMessage(reply);
});
