// One trial of a search, on whichever thread makes it.

import type { Course } from '../../runner/crash-trial/course.ts';
import type { HostObserver } from '../../runner/crash-trial/host.ts';
import { isFinding, remainsOf, tryState } from '../../runner/crash-trial/trial.ts';
import type { Remains, CrashTrial } from '../../runner/crash-trial/trial.ts';

/** Ends a run in the middle. */
export class OutOfTime extends Error {}

/** Tries one crash state. Only a full trial makes a finding, so that it replays. */
export async function attempt(
  course: Course,
  remains: Remains,
  observer: HostObserver,
  mayBeBrief: boolean,
): Promise<CrashTrial> {
  const trial = await tryState(course, remains, observer, mayBeBrief);
  const isBriefFinding = trial.isBrief && trial.damage !== undefined && isFinding(course, trial.damage);
  return isBriefFinding ? tryState(course, remainsOf(course, remains.crash), observer) : trial;
}
