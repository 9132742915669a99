// The `upgrade` fault: peers restart on one release or the other.
//
// The previous release is this code, limited to the feature level before its own. A plan with such a fault starts on it.

import type { PeerConfig } from '../../actors/core/core.ts';
import { versionInfo } from '../../cluster/api/model/version.ts';
import { releaseInfo } from '../../cluster/objects/records/nodes/node-release.ts';
import { previousRelease, thisRelease } from '../../cluster/release.ts';
import type { Release } from '../../cluster/release.ts';
import type { FaultPlan } from './faults/plan.ts';

export const releases = { previous: previousRelease, current: thisRelease } as const;

/** Short, so that the level turns on amid other faults. */
const activationDelayMs = 2_000;

/** The release that the peers begin with. Undefined in a run without upgrades. */
export function initialRelease(plan: FaultPlan): Release | undefined {
  return plan.faults.some(({ kind }) => kind === 'upgrade') ? previousRelease : undefined;
}

export function releaseConfig(release: Release | undefined): Partial<PeerConfig> {
  return release === undefined
    ? {}
    : { release, activationDelayMs, nodeInfo: releaseInfo(versionInfo.gitVersion, release) };
}
