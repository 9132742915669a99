// What went wrong in a run, in a form by which two runs can be said to fail alike.

import type { ScenarioResult, StoryLine } from '../result.ts';

export interface Failure {
  readonly key: string;
  /** Of a forbidden line. Failures with one key but different wordings may be different bugs. */
  readonly wording?: string;
  readonly message: string;
  readonly story: readonly StoryLine[];
}

export const failuresOf = ({
  symptoms,
  expectations,
}: Pick<ScenarioResult, 'symptoms' | 'expectations'>): Failure[] => [
  ...symptoms.map(({ kind, subject, message, story }) => ({ key: `${kind} ${subject}`, message, story })),
  ...expectations
    .filter(({ passed }) => !passed)
    .map(({ expected, actual, wording, story = [] }) => ({
      key: expected,
      ...(wording !== undefined && { wording }),
      message: `an expectation fails: ${expected} (${actual})`,
      story,
    })),
];

/** The first forbidden line, or else the first failed expectation, or else the first symptom. */
export function mainFailureOf({
  symptoms,
  expectations,
}: Pick<ScenarioResult, 'symptoms' | 'expectations'>): Failure | undefined {
  const earliestFirst = expectations.toSorted((a, b) => (a.at ?? Number.MAX_VALUE) - (b.at ?? Number.MAX_VALUE));
  return failuresOf({ symptoms: [], expectations: earliestFirst })[0] ?? failuresOf({ symptoms, expectations: [] })[0];
}
