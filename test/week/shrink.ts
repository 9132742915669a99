// Reduces a failing week to the few steps and faults that break the same check.

import { ddmin } from '../../sim/world/ddmin.ts';
import { runWeek } from './run.ts';

export async function shrinkWeek(failing, check, run = runWeek) {
  const fails = async (week) => (await run(week)).violation?.check === check;
  let week = failing;
  async function firstFailing(candidates) {
    for (const [index, steps] of candidates.entries()) if (await fails({ ...week, steps })) return index;
    return null;
  }
  async function keepIfFailing(candidate) {
    if (JSON.stringify(candidate) !== JSON.stringify(week) && (await fails(candidate))) week = candidate;
  }
  await keepIfFailing({ ...week, peers: 1, witness: undefined });
  week = { ...week, steps: await ddmin(week.steps, firstFailing, 1) };
  for (const key of ['isOld', 'witness', 'copySeconds']) await keepIfFailing({ ...week, [key]: undefined });
  // Without its variables, a team's week would fail for that reason alone.
  for (const key of week.team ? [] : Object.keys(week.first.layout ?? {}))
    await keepIfFailing(withoutInLayout(week, key));
  for (const index of week.steps.keys())
    for (const simplify of simplifications)
      await keepIfFailing({ ...week, steps: week.steps.with(index, simplify(week.steps[index])) });
  return { ...week, steps: await ddmin(week.steps, firstFailing, 1) };
}

/** Every release of a week has the same layout, also that of a second command. */
const withoutInLayout = (week, key) =>
  JSON.parse(JSON.stringify(week, (name, value) => (name === 'layout' ? { ...value, [key]: undefined } : value)));

const withRelease = (change) => (step) => (step.release ? { ...step, release: { ...step.release, ...change } } : step);

const simplifications = [
  (step) => ({ ...step, faults: undefined }),
  (step) => (step.faults?.length > 1 ? { ...step, faults: step.faults.slice(1) } : step),
  (step) => (step.faults?.length > 1 ? { ...step, faults: step.faults.slice(0, -1) } : step),
  (step) => ({ ...step, job: undefined }),
  (step) => ({ ...step, heeds: undefined, waits: undefined }),
  withRelease({ undoes: undefined }),
  withRelease({ extra: undefined }),
  withRelease({ migration: undefined }),
  withRelease({ flaw: undefined }),
  withRelease({ sideFlaw: undefined }),
];
