// The oracle of leaders, as those need them who write: who leads takes what it is given, or soon leads no
// more. One that its voters follow and that serves nobody is worse than none, for nobody else will stand.
//
// What always holds: only time counts in which the leader was awake, and in which nothing was under way that
// could have filled it up. No faults are looked at: who leads for so long is answered by a quorum, as the
// oracle `followed` has it.

import { limits } from '../../../../cluster/limits.ts';
import type { LogDescription } from '../../../../cluster/log/log.ts';
import type { Note } from '../../ports/trace.ts';
import type { Report } from '../oracle.ts';

export interface ServingOracle {
  noted(note: Note): void;
  /** The peer of this name has handled an event. */
  after(name: string, now: LogDescription): void;
  /** It stopped. */
  ended(name: string): void;
}

/** Some hand-overs in a row that come to nothing, each of which keeps writes waiting. */
const closedMsMax = 10 * limits.electionTimeoutMsMin;
/** What was refused is offered again until then: if it is not, nothing was wanted. */
const offeredEveryMs = 2 * limits.commandRetryMs;
/** Whoever does nothing for longer was not awake. */
const gapMsMax = 2 * limits.heartbeatMs;

interface Closed {
  /** Null: the leader was not looked at since. */
  at: { readonly term: number; readonly lastIndex: number } | null;
  /** It has just refused something. */
  refused: boolean;
  lookedMs: number;
  /** How long it has been awake with nothing under way: since it first refused, and since it last did. */
  awakeMs: number;
  restMs: number;
}

export function createServingOracle(report: Report, nowMs: () => number): ServingOracle {
  /** By name: leaders that have refused a write, and taken none since. */
  const closed = new Map<string, Closed>();

  return {
    noted({ peer, area, what, fields }) {
      if (area !== 'log' || what !== 'refused' || fields['what'] !== 'propose') return;
      if (fields['reason'] === 'not-leader') return;
      const one = closed.get(peer);
      if (one !== undefined) one.refused = true;
      else closed.set(peer, { at: null, refused: true, lookedMs: nowMs(), awakeMs: 0, restMs: 0 });
    },
    after(name, { role, term, commit, lastIndex }) {
      const one = closed.get(name);
      if (one === undefined) return;
      const { at } = one, moved = at !== null && (term !== at.term || lastIndex !== at.lastIndex);
      if (role !== 'leader' || moved || one.restMs > offeredEveryMs) return void closed.delete(name);
      one.at ??= { term, lastIndex };
      const now = nowMs(), passedMs = Math.min(now - one.lookedMs, gapMsMax);
      one.lookedMs = now;
      // What is under way may fill it up.
      if (commit === lastIndex) {
        one.awakeMs += passedMs;
        one.restMs += passedMs;
      }
      if (!one.refused) return;
      one.refused = false;
      one.restMs = 0;
      if (one.awakeMs <= closedMsMax) return;
      report('takes-writes', `${name}, leader of term ${term}, has refused every write for ${Math.round(one.awakeMs)} `
        + 'ms with nothing left to commit; expected it to accept writes or step down');
    },
    ended(name) { closed.delete(name); },
  };
}
