// Maps the settings that only the files of earlier releases have, so that the simulator knows just today's.

import type { OutcomeSetting } from '../../programs/protocol/outcomes.ts';

/** Users added it to the failures that this release saved, to get its draws. */
export const formerOutcomes = '0.8.0';

export function currentOutcomes(setting: OutcomeSetting | typeof formerOutcomes | undefined): {
  readonly outcomes: OutcomeSetting | undefined;
  readonly notes?: readonly string[];
} {
  if (setting !== formerOutcomes) return { outcomes: setting };
  const note =
    `"outcomes: ${setting}" is read as "outcomes: calm", with the built-in checks; ` +
    'a seed runs differently than in that release, so if this run passes, search again';
  return { outcomes: 'calm', notes: [note] };
}
