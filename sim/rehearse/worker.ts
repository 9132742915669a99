// A worker thread of the trial pool.

import { parentPort } from 'node:worker_threads';
import { BadInput } from '../world/artefact.ts';
import type { Failure, Trial } from './report.ts';
import type { Snapshot } from './snapshot.ts';
import { openBench } from './trial.ts';
import type { Bench } from './trial.ts';

/** First a snapshot, then its failures one by one, then neither. */
export interface TrialRequest {
  readonly snapshot?: Snapshot;
  readonly failure?: Failure;
}

export type TrialReply = Trial | null | { readonly badInput: string };

let bench: Bench | null = null;

async function serve({ snapshot, failure }: TrialRequest): Promise<Trial | null> {
  if (snapshot !== undefined) bench = await openBench(snapshot);
  else if (failure === undefined) bench?.close();
  return failure === undefined ? null : (bench?.run(failure) ?? null);
}

parentPort?.on('message', async (request: TrialRequest) => {
  const reply: TrialReply = await serve(request).catch((error: unknown) => {
    if (error instanceof BadInput) return { badInput: error.message };
    throw error;
  });
  parentPort?.postMessage(reply);
});
