// On the leader: keeps the state's limit in step with the smallest live member.

import type { Term } from '../../../cluster/ids.ts';
import { budgetLimits } from '../../../cluster/limits/budget.ts';
import { budgetOfNode, nextLimit, stateLimit, stateLimitOp } from '../../../cluster/state/capacity.ts';
import type { Op } from '../../../cluster/state/types.ts';
import { uuid } from '../../core/core.ts';
import type { Core } from '../../core/core.ts';
import { createSingleWriter } from '../../core/single-writer.ts';
import type { Commands } from './commands.ts';

/** Returns a function to call with the term in which this peer leads, or null. Repeats do no harm. */
export function keepStateLimit(
  core: Core,
  submit: Commands['submit'],
  members: () => readonly { readonly name: string; readonly isLive: boolean }[],
): (term: Term | null) => void {
  const own = core.config.heapBytesMax;
  let leading: Term | null = null;
  let seenAtMs = new Map<string, number>();
  const write = createSingleWriter((ops, done) => submit(ops, leading, done));

  function review(): void {
    if (leading === null || own === undefined) return;
    core.arm('state-limit', budgetLimits.reviewMs, review);
    write(() => limitOp(own));
  }

  function limitOp(ownBudget: number): Op | null {
    const { state, ports, random } = core;
    const nowMs = ports.clock.nowMs();
    const all = members();
    seenAtMs = new Map(all.map(({ name, isLive }) => [name, isLive ? nowMs : (seenAtMs.get(name) ?? nowMs)]));
    const limitFor = (some: typeof all): number =>
      nextLimit(state, Math.min(ownBudget, ...some.flatMap(({ name }) => budgetOfNode(state, name) ?? [])));
    const forLive = limitFor(all.filter(({ isLive }) => isLive));
    const forRecent = limitFor(all.filter(({ name }) => nowMs - (seenAtMs.get(name) ?? 0) < budgetLimits.absenceMsMax));
    // A member that may only be rebooting lowers nothing, but the state must not outgrow it meanwhile.
    const bytes = Math.min(forLive, Math.max(stateLimit(state) ?? 0, forRecent));
    if (bytes === stateLimit(state)) return null;
    return stateLimitOp(state, bytes, { uid: uuid(random), nowWallMs: ports.clock.wallMs() });
  }

  return (term) => {
    if (term === leading) return;
    seenAtMs.clear();
    leading = term;
    review();
  };
}
