// The `upgrade` fault: peers restart on one release or the other.
//
// The previous release is this code, limited to the previous feature level. A plan with such a fault starts on it.

import type { PeerConfig } from '../../actors/core/core.ts';
import { versionInfo } from '../../cluster/api/model/version.ts';
import { releaseInfo } from '../../cluster/objects/node-release.ts';
import { firstRelease, thisRelease } from '../../cluster/release.ts';
import type { Release } from '../../cluster/release.ts';
import type { FaultPlan } from './faults/plan.ts';

export const releases = { previous: firstRelease, current: thisRelease } as const;

/** Short, so that the level turns on amid other faults. */
const activationDelayMs = 2_000;

/** Undefined in a run without upgrades. */
export function initialRelease({ faults }: FaultPlan): Release | undefined {
  return faults.some(({ kind }) => kind === 'upgrade') ? releases.previous : undefined;
}

/** The level that the first entry of the log names. The previous release names none. */
export function foundingLevel(plan: FaultPlan): number | undefined {
  return initialRelease(plan) === undefined ? thisRelease.maxLevel : undefined;
}

export function releaseConfig(release: Release | undefined): Partial<PeerConfig> {
  return release === undefined
    ? {}
    : { release, activationDelayMs, nodeInfo: releaseInfo(versionInfo.gitVersion, release) };
}
