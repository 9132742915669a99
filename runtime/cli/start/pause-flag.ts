// Checks the names given to `--pause`.

import { WrongCall } from '../terminal/arguments.ts';

/** Returns the setting to store, which is undefined if nothing is paused. `none` cancels the names before it. */
export async function pausedSetting(given: readonly string[]): Promise<readonly string[] | undefined> {
  const names = [...new Set(given.slice(given.lastIndexOf('none') + 1))].sort();
  if (names.length === 0) return undefined;
  const { controllerNames } = await import('../../../actors/leader/leader.ts');
  const known = ['all', 'scheduler', 'nodes', ...controllerNames.toSorted()];
  const unknown = names.find((name) => !known.includes(name));
  if (unknown === undefined) return names;
  throw new WrongCall(`--pause: no controller is named "${unknown}"; use none, ${known.join(', ')}`);
}
