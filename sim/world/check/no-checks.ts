// For worlds that are judged only by their outcome.

import { createChecker } from './checker.ts';
import type { Checker, Observed } from './checker.ts';

/** A checker that checks nothing, and shows each peer to `after` once it has handled an event. */
export function observer(after: (peer: Observed) => void): Checker {
  const ignore = (): void => {};
  const silenced = Object.entries(createChecker(ignore, [])).map(([name, member]) => [
    name,
    typeof member === 'function' ? ignore : member,
  ]);
  return { ...Object.fromEntries(silenced), after };
}
