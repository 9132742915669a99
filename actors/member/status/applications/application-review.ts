// The applications' problems for the status. A small cluster finds them for each request. A large one reviews its
// applications every few seconds, in slices, and a request gets the last result.

import { limits } from '../../../../cluster/limits.ts';
import { resources } from '../../../../cluster/objects/objects.ts';
import type { State } from '../../../../cluster/state/state.ts';
import type { Core } from '../../../core/core.ts';
import { advance, finish, restAfterLateReview } from '../../../core/scan.ts';
import type { Scan } from '../../../core/scan.ts';
import { attempt } from '../../../core/supervisor.ts';
import type { Problem } from '../../../peer/status.ts';
import type { ApplicationHistory } from './application-history.ts';
import { scanApplications } from './application-problems.ts';

export interface ApplicationReview {
  problems(): readonly Problem[];
  stateChanged(): void;
}

export const isReviewedInSlices = (state: State): boolean =>
  state.objects.count(resources.pods) > limits.scannedAtOncePodsMax;

export function createApplicationReview(core: Core, history: ApplicationHistory): ApplicationReview {
  let isReviewing = false;
  let last: readonly Problem[] | null = null;
  const isLarge = (): boolean => isReviewedInSlices(core.state);
  const newScan = (): Scan<Problem[]> =>
    scanApplications(core.state, core.ports.clock.wallMs(), core.failures, history);
  const after = (ms: number, work: () => void): void => core.arm('status/applications', ms, work);

  function begin(): void {
    isReviewing = isLarge();
    if (isReviewing) proceed(newScan(), core.now());
    else last = null;
  }

  /** `dueMs`: when this slice would run if the thread had been free all along. */
  function proceed(scan: Scan<Problem[]>, dueMs: number): void {
    const step = attempt(core, { name: 'status', key: 'applications' }, () => advance(scan));
    const pauseMs = limits.reviewSlicePauseMs;
    if (step !== undefined && step.done !== true) return after(pauseMs, () => proceed(scan, dueMs + pauseMs));
    // After a throw, the last result must not pass for a current one.
    last = step?.value ?? null;
    after(limits.applicationReviewMs + restAfterLateReview(core.now() - dueMs), begin);
  }

  return {
    problems: () => last ?? finish(newScan()),
    stateChanged() {
      if (isReviewing || !isLarge()) return;
      isReviewing = true;
      after(0, begin);
    },
  };
}
