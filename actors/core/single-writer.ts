// Keeps an object up to date with one write at a time. A second write would start from the same revision, and conflict.

import type { Op } from '../../cluster/state/types.ts';
import type { SubmitOutcome } from './services.ts';

type Done = (outcome: SubmitOutcome) => void;

/**
 * `plan` returns null if the object is up to date. While a write is under way, a call does nothing, so the caller must
 * call again later: from `done`, on a timer, or when the object changes.
 */
export type SingleWriter = (plan: () => Op | null, done?: Done) => void;

export function createSingleWriter(submit: (ops: readonly Op[], done: Done) => void): SingleWriter {
  let isWriting = false;
  return (plan, done) => {
    const op = isWriting ? null : plan();
    if (op === null) return;
    isWriting = true;
    submit([op], (outcome) => {
      isWriting = false;
      done?.(outcome);
    });
  };
}
