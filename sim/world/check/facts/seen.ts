// What the leader's actors had certainly seen when they decided something. An oracle may blame a decision
// only if it was wrong upon every state from there on until it took effect.
// What always holds: this is a lower bound, whatever more they knew.

import type { ObjectKey } from '../../../../cluster/ids.ts';
import type { KubeObject } from '../../../../cluster/objects/types.ts';
import type { Entry } from '../../../../cluster/protocol/log.ts';
import type { Command } from '../../../../cluster/state/types.ts';
import type { History } from './history.ts';

export interface Sight {
  /** An entry is committed. */
  took(entry: Entry): void;
  /** Everything up to this revision was seen by whoever made the command, which is taking effect now. */
  of(command: Command): number;
}

export function createSight(): Sight {
  let term = 0, began = 0;
  return {
    took(entry) {
      if (entry.term > term) [term, began] = [entry.term, entry.index];
    },
    // A leader's actors start once the first entry of its term is applied; what they mean to replace they
    // saw.
    of({ ops, fence }) {
      const expected = ops.map((op) => (op.op === 'create' ? 0 : Number(op.expect?.revision ?? 0)));
      return Math.max(fence === undefined ? 0 : began, ...expected);
    },
  };
}

/** What the object was from `revision` on, oldest first; null: not there. */
export function versionsSince(
  history: Pick<History, 'objectAt' | 'after'>, key: ObjectKey, revision: number,
): readonly (KubeObject | null)[] {
  const later = history.after(key, revision, Infinity).filter((change) => change.key === key)
    .map(({ type, object }) => (type === 'DELETED' ? null : object));
  return [history.objectAt(key, revision), ...later];
}
