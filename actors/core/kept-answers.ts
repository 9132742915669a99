// Answers to calls that many requests ask alike, as what servers of aggregated APIs say of themselves: they
// count for a while, also where nobody was heard, so that a server that is gone holds up one request only.
//
// What always holds: so many answers are kept and no more, those that were heard last; where a server is not
// heard any more, what it said before stands in, and says so.

import { limits } from '../../cluster/limits.ts';
import type { Callout, CalloutAnswer } from '../../cluster/protocol/call.ts';

export interface KeptAnswers {
  /** Null: it is to be asked. */
  known(call: Callout): CalloutAnswer | null;
  /** Gives what counts as the answer from now on. */
  heard(call: Callout, answer: CalloutAnswer): CalloutAnswer;
}

export function createKeptAnswers(now: () => number): KeptAnswers {
  const all = new Map<string, { readonly answer: CalloutAnswer; readonly atMs: number }>();
  return {
    known({ key, keep }) {
      const found = keep === true ? all.get(key) : undefined;
      return found === undefined || now() - found.atMs >= limits.calloutAnswerKeptMs ? null : found.answer;
    },
    heard({ key, keep }, answer) {
      if (keep !== true) return answer;
      const before = all.get(key)?.answer, standsIn = !answer.result.ok && before?.result.ok === true;
      const counts = standsIn ? { ...before, old: true as const } : answer;
      all.delete(key);
      all.set(key, { answer: counts, atMs: now() });
      const [oldest] = all.keys();
      if (all.size > limits.calloutAnswersKeptMax && oldest !== undefined) all.delete(oldest);
      return counts;
    },
  };
}
