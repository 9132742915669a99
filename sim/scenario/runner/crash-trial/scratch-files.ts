// A step may leave scratch files in its container that keep it from running there again. Docker keeps those over a
// crash, so that failure is the step's own, and says nothing about the application.

import { changeOf, isLayer } from '../../../programs/recording/operations.ts';
import { hasTarget, runsCommand } from './actions.ts';
import type { Outcome } from './actions.ts';
import { quoted } from './answers.ts';
import { wordingOf } from './complaints.ts';
import type { Course, PlayedPhase } from './course.ts';
import type { Session } from './session.ts';

/** Finds the actions that fail on the scratch files of their own earlier run. This spoils the session's data, so it comes last. */
export async function findScratchFailures(
  session: Session,
  { phases, operations }: Course,
  habits: Course['habits'],
): Promise<Course['scratchFailures']> {
  const { project } = session.host;
  const failures = new Map<number, Outcome>();
  for (const [index, { action, from, to }] of phases.entries()) {
    if (!runsCommand(action) || !hasTarget(project, action)) continue;
    if (!operations.slice(from, to).some((each) => isLayer(each.volume) && changeOf(each))) continue;
    if ((await session.step(action)).isOk && (await session.step(action)).isOk) continue;
    if ((await session.boot(project, habits.get(project))) !== undefined) break;
    if (!(await session.step(action)).isOk) continue;
    const again = await session.step(action);
    if (!again.isOk) failures.set(index, again);
  }
  return failures;
}

/** Whether the step has failed in the same words as on its scratch files. */
export function isScratchFailure({ phases, scratchFailures }: Course, step: PlayedPhase, outcome: Outcome): boolean {
  const known = scratchFailures.get(phases.indexOf(step));
  return known !== undefined && !outcome.isOk && wordingOf(outcome.text) === wordingOf(known.text);
}

export function scratchWarnings({ phases, scratchFailures }: Course): string[] {
  return [...scratchFailures].map(
    ([index, outcome]) =>
      `${phases[index]?.title} can't run twice in one container: ${quoted(outcome)}. ` +
      'Where it failed like that after a restart on Docker, nothing checked that the application can still write. ' +
      'Give its scratch files unique names, as mktemp does',
  );
}
