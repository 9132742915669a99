// The `upgrade` fault: peers restart on one release or the other.
//
// The previous release is this code, limited to an earlier feature level. A plan with such a fault starts on it.

import type { PeerConfig } from '../../actors/core/core.ts';
import { versionInfo } from '../../cluster/api/model/version.ts';
import { releaseInfo } from '../../cluster/objects/records/nodes/node-release.ts';
import { firstRelease, thisRelease } from '../../cluster/release.ts';
import type { Release } from '../../cluster/release.ts';
import type { FaultPlan } from './faults/plan.ts';

export const releases = { previous: firstRelease, current: thisRelease } as const;

/** The two releases of a run. Release 0.N.0 brought level N. */
export function releasesOf({ setup }: FaultPlan): Readonly<Record<keyof typeof releases, Release>> {
  const maxLevel = setup?.previousLevel ?? firstRelease.maxLevel;
  return { ...releases, previous: { ...firstRelease, version: `0.${maxLevel}.0`, maxLevel } };
}

/** Short, so that the level turns on amid other faults. */
const activationDelayMs = 2_000;

/** The release that the peers begin with. Undefined in a run without upgrades. */
export function initialRelease(plan: FaultPlan): Release | undefined {
  return plan.faults.some(({ kind }) => kind === 'upgrade') ? releasesOf(plan).previous : undefined;
}

/** The level that the first entry of the log names. The first release names none. */
export function foundingLevel(plan: FaultPlan): number | undefined {
  const { maxLevel } = initialRelease(plan) ?? thisRelease;
  return maxLevel === firstRelease.maxLevel ? undefined : maxLevel;
}

export function releaseConfig(release: Release | undefined): Partial<PeerConfig> {
  return release === undefined
    ? {}
    : { release, activationDelayMs, nodeInfo: releaseInfo(versionInfo.gitVersion, release) };
}
