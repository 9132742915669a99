// Rehearsals now also judge the rollout of their fixes; see rehearseFixes.

import { rehearseFixes } from '../../../../../sim/rehearse/fix.ts';
import type { Fix } from '../../../../../sim/rehearse/fix.ts';
import type { Snapshot } from '../../../../../sim/rehearse/snapshot.ts';

export const applyFixes = async (snapshot: Snapshot, fixes: readonly Fix[]): Promise<Snapshot> =>
  (await rehearseFixes(snapshot, fixes)).snapshot;
