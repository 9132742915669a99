// Proposes short scenarios that may fail like a long run.

import type { ScenarioInput, WrittenFault } from '../file/schema.ts';
import { duration } from '../file/values.ts';

/** How many of the last rounds to keep, how many later ones to leave out, and at how many different times to try. */
const excerpts = [
  { rounds: 1, skipped: 0, tries: 4 },
  { rounds: 2, skipped: 0, tries: 3 },
  { rounds: 1, skipped: 1, tries: 2 },
  { rounds: 1, skipped: 2, tries: 2 },
  { rounds: 4, skipped: 0, tries: 2 },
  { rounds: 8, skipped: 0, tries: 2 },
];
const suspectTries = 3;
const aftermathMs = 8_000;

const msOf = (time: unknown): number => duration.safeParse(time).data ?? 0;
const timeText = (ms: number): string => `${Math.round(ms) / 1000}s`;

/**
 * The last few faults before the failure, moved to the beginning of a short run. Removing a fault shifts all that
 * follows, so each excerpt is tried at several times. `faults` have one time each, and are in its order.
 *
 * A workload may read a value long after the fault that harmed it. So the first fault after `wellUntilMs` comes first.
 */
export function excerptsOf(
  scenario: ScenarioInput,
  faults: readonly WrittenFault[],
  failedAtMs: number,
  wellUntilMs: number = Infinity,
): Partial<ScenarioInput>[] {
  const { expect = [], changes = [] } = scenario;
  const leastMs = Math.max(0, ...expect.map(({ after }) => msOf(after)), ...changes.map(({ at }) => msOf(at)));
  const lastMs = Math.min(failedAtMs, msOf(scenario.duration));
  const rounds = roundsOf(faults);

  function moved(some: readonly WrittenFault[], attempt: number): Partial<ScenarioInput> {
    const shiftMs = msOf(some[0]?.at) - 1_000 - ((attempt * 1_381) % 3_500);
    const endMs = Math.max(0, ...some.map((fault) => msOf(fault.at) + msOf(fault.for) - shiftMs));
    const lagMs = Math.max(0, lastMs - msOf(faults.at(-1)?.at));
    return {
      faults: some.map((fault) => ({ ...fault, at: timeText(msOf(fault.at) - shiftMs) })),
      duration: timeText(Math.max(leastMs + 2_000, endMs + lagMs + aftermathMs)),
      // Most failures need none of the seed's holds.
      ...(scenario.holds !== undefined && attempt % 2 === 0 && { holds: 'none' }),
    };
  }

  const fitting = excerpts.filter((each) => each.rounds + each.skipped <= rounds.length && each.rounds < rounds.length);
  const suspect = rounds.find((round) =>
    round.some(({ at, for: length }) => msOf(at) + msOf(length) + 1 >= wellUntilMs),
  );
  const choices = [
    ...(suspect === undefined ? [] : [{ kept: suspect, tries: suspectTries }]),
    ...fitting.map(({ rounds: count, skipped, tries }) => ({
      kept: rounds.slice(-count - skipped, rounds.length - skipped).flat(),
      tries,
    })),
  ];
  return choices.flatMap(({ kept, tries }) => Array.from({ length: tries }, (_, attempt) => moved(kept, attempt)));
}

/** Holds and damage belong to the fault that follows them. */
function roundsOf(faults: readonly WrittenFault[]): WrittenFault[][] {
  const rounds: WrittenFault[][] = [];
  for (const [index, fault] of faults.entries()) {
    const before = faults[index - 1];
    const isPrepared = (before?.hold ?? before?.damage) !== undefined && msOf(fault.at) - msOf(before?.at) < 1_000;
    if (isPrepared) rounds.at(-1)?.push(fault);
    else rounds.push([fault]);
  }
  return rounds;
}
