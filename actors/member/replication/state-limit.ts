// On the leader: keeps the state's limit in step with the smallest live member.

import type { Term } from '../../../cluster/ids.ts';
import { budgetLimits } from '../../../cluster/limits/budget.ts';
import { featureLevels } from '../../../cluster/release.ts';
import { budgetOfNode, nextLimit, stateLimit, stateLimitOp } from '../../../cluster/state/capacity.ts';
import { levelOf } from '../../../cluster/state/level.ts';
import { uuid } from '../../core/core.ts';
import type { Core } from '../../core/core.ts';
import type { Commands } from './commands.ts';

/** Returns a function to call with the term in which this peer leads, or null. Repeats do no harm. */
export function keepStateLimit(
  core: Core,
  submit: Commands['submit'],
  liveMembers: () => readonly string[],
): (term: Term | null) => void {
  const own = core.config.heapBytesMax;
  let leading: Term | null = null;
  let isWriting = false;

  function review(): void {
    if (leading === null || own === undefined) return;
    core.arm('state-limit', budgetLimits.reviewMs, review);
    if (isWriting || levelOf(core.state) < featureLevels.release04) return;
    const smallest = Math.min(own, ...liveMembers().map((name) => budgetOfNode(core.state, name) ?? Infinity));
    const bytes = nextLimit(core.state, smallest);
    if (bytes === stateLimit(core.state)) return;
    isWriting = true;
    const birth = { uid: uuid(core.random), nowWallMs: core.ports.clock.wallMs() };
    submit([stateLimitOp(core.state, bytes, birth)], leading, () => (isWriting = false));
  }

  return (term) => {
    if (term === leading) return;
    leading = term;
    review();
  };
}
