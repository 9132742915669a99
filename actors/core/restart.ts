// What a peer derives from its disk when it starts.

import { revision } from '../../cluster/ids.ts';
import { limits } from '../../cluster/limits.ts';
import type { DiskRecovery, Ports } from '../../cluster/ports.ts';
import { decodeState } from '../../cluster/state/snapshot.ts';
import { createState } from '../../cluster/state/state.ts';
import type { State } from '../../cluster/state/state.ts';
import { incarnationFact } from './runs.ts';
import { storedLevelOf } from '../../cluster/state/level.ts';
import { dataMismatch } from '../../cluster/release.ts';
import type { Release } from '../../cluster/release.ts';
import { levelSetBy } from '../../cluster/wire.ts';

/**
 * An incarnation above any that this peer has used. A crash may have lost the last few refutations, hence the
 * margin. A wiped or restored disk may have forgotten whole runs, hence the clock: incarnations grow far more slowly
 * than one per millisecond.
 */
export function incarnationAfter(recovery: DiskRecovery, wallMs: number): number {
  const before = Number(recovery.facts[incarnationFact] ?? 0);
  const byClock = Math.max(1, Math.floor(wallMs));
  if (Number.isSafeInteger(before) && before > 0) return Math.max(byClock, before + limits.refutationsUnsyncedMax);
  return byClock;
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

/** Why this release can't use the data directory, or null. `state` is that of the disk's snapshot. */
export function storedLevelMismatch(release: Release, { log }: DiskRecovery, state: State): string | null {
  if (state.revision === 0 && log.entries.length === 0) return null;
  return dataMismatch(
    release,
    log.entries.reduce((level, entry) => Math.max(level, levelSetBy(entry)), storedLevelOf(state)),
  );
}
