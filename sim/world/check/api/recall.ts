// The oracle of what a peer remembers for watches: all that was committed since the oldest revision that it
// would let one go on from. So no informer has to stand at the very revision where it would miss something.
// What always holds: it is asked when a peer begins to remember from another revision on, which is seldom.

import type { State } from '../../../../cluster/state/state.ts';
import type { Change } from '../../../../cluster/state/types.ts';
import { changesSince, oldestWatchable } from '../../../../cluster/state/watch.ts';
import { firstAfter } from '../facts/history.ts';
import type { History } from '../facts/history.ts';
import type { Report } from '../oracle.ts';

export interface RecallOracle {
  /** This peer's state is another. */
  moved(name: string, state: State): void;
  /** A process starts. */
  opened(name: string): void;
}

export function createRecallOracle(report: Report, history: History): RecallOracle {
  /** From where on each peer remembers. */
  const since = new Map<string, number>();

  function committed(after: number, upTo: number): readonly Change[] {
    const all = history.changes();
    return all.slice(firstAfter(all, after), firstAfter(all, upTo));
  }

  return {
    moved(name, state) {
      const oldest = oldestWatchable(state);
      if (since.get(name) === oldest) return;
      since.set(name, oldest);
      const shown = changesSince(state, oldest), expected = committed(oldest, state.revision);
      const wrong = shown === 'expired' ? 0 : expected.findIndex((each, n) => !isSame(each, shown[n]));
      if (wrong < 0 && shown.length === expected.length) return;
      const missed = expected[Math.max(0, wrong)];
      report('watch-is-history', `${name} would replay ${shown.length} changes to a watch from revision ${oldest}; `
        + `expected ${expected.length}. The first difference is ${missed?.type} ${missed?.key} at revision `
        + `${missed?.revision}`);
    },
    opened(name) { since.delete(name); },
  };
}

const isSame = (a: Change, b: Change | undefined): boolean =>
  a.key === b?.key && a.type === b.type && a.revision === b.revision;
