// What a peer derives from its disk when it starts.

import { revision } from '../../cluster/ids.ts';
import { limits } from '../../cluster/limits.ts';
import type { DiskRecovery, Ports } from '../../cluster/ports.ts';
import { decodeState } from '../../cluster/state/snapshot.ts';
import { createState } from '../../cluster/state/state.ts';
import type { State } from '../../cluster/state/state.ts';
import { incarnationFact } from './runs.ts';

/**
 * Above all that the last run said: a refutation leaves at once, and a crash may come before it is on disk.
 * A peer with an empty disk may have had one before, under the same identity, and others remember its
 * incarnations and its commands: it begins at the time of day in milliseconds, for it neither starts nor
 * refutes rumours often enough to get ahead of it for long.
 */
export function incarnationAfter(recovery: DiskRecovery, wallMs: number): number {
  const before = Number(recovery.facts[incarnationFact] ?? 0);
  if (Number.isSafeInteger(before) && before > 0) return before + limits.refutationsUnsyncedMax;
  return Math.max(1, Math.floor(wallMs));
}

/** The state as of the disk's snapshot; the log brings it further. */
export function recoveredState(recovery: DiskRecovery, once: Ports['once']): State {
  if (recovery.snapshot === null) return createState();
  const state = decodeState(recovery.snapshot, once);
  if ('refusal' in state) throw new Error(`the snapshot on disk can't be used: ${state.refusal}`);
  const { index } = recovery.log.snapshot;
  if (state.revision !== revision(index)) {
    throw new Error(`the snapshot on disk is of index ${state.revision}, its label says ${index}`);
  }
  return state;
}
