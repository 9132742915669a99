// Lets go of the history that a burst of writes leaves in memory: old changes for watches, and the log's entries.

import type { Revision } from '../../../cluster/ids.ts';
import { memoryLimits } from '../../../cluster/limits/memory.ts';
import { agePagedLists } from '../../../cluster/state/paged-lists.ts';
import { forgetChanges } from '../../../cluster/state/watch.ts';
import type { Core } from '../../core/core.ts';

/** `quiet` is called whenever few entries were applied since the last review. */
export function expireHistory(core: Pick<Core, 'arm' | 'state'>, quiet: () => void): void {
  /** The state's revision at the latest reviews, oldest first. */
  const revisions: Revision[] = [];

  function review(): void {
    const { revision } = core.state,
      last = revisions.at(-1);
    if (last !== undefined && revision - last < memoryLimits.quietEntriesMax) quiet();
    if (revisions.length * memoryLimits.reviewMs >= memoryLimits.changesKeptMs) {
      forgetChanges(core.state, revisions.shift() as Revision, memoryLimits.changesKeptMin);
    }
    agePagedLists(core.state, memoryLimits.reviewMs);
    revisions.push(revision);
    core.arm('history/review', memoryLimits.reviewMs, review);
  }

  review();
}
