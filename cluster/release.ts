// Releases and the feature levels they support. A level names a set of rules that every member must follow, above
// all for applying the log. A cluster moves to the next level at one entry of its log, and never back.

import { budgetLimits } from './limits/budget.ts';

export const featureLevels = {
  /** Release 0.1.0, which knows nothing of levels. */
  initial: 1,
  /** Release 0.2.0: quotas count what a resized pod still holds, and the API accepts that release's fields. */
  podResize: 2,
  /** Release 0.3.0: peers exchange that release's messages, such as the results of their health checks. */
  nodeHealth: 3,
  /** Release 0.4.0: checked volume copies, the cluster's backup schedule, and the state's limit. */
  release04: 4,
  /** @deprecated The name under which 0.4.0 exported `release04`. */
  checkedCopies: 4,
  /** `features.ts` lists what each level turns on. */
  release05: 5,
  release06: 6,
  release07: 7,
  release08: 8,
  release09: 9,
  release010: 10,
  release011: 11,
  release012: 12,
} as const;

export interface LevelRange {
  readonly minLevel: number;
  readonly maxLevel: number;
}
export interface Release extends LevelRange {
  readonly version: string;
}

export const firstRelease: Release = { version: '0.1.0', minLevel: 1, maxLevel: 1 };
/** A test keeps the version equal to that of package.json. */
export const thisRelease: Release = { version: '0.12.0', minLevel: 1, maxLevel: featureLevels.release012 };

export const finishUpgradeHint = 'upgrade every member, then run `shoal upgrade finish`';

/** Why a peer that supports `range` can't be in a cluster at `level`, or null if it can. */
export function levelMismatch({ minLevel, maxLevel }: LevelRange, level: number): string | null {
  if (level > maxLevel) {
    return (
      `this release of Shoal is too old: the cluster is at feature level ${level}, and it supports up to ` +
      `${maxLevel}; install the release that the other members run`
    );
  }
  if (level < minLevel) {
    return (
      `this release of Shoal is too new: the cluster is at feature level ${level}, and it needs at least ` +
      `${minLevel}; upgrade one release at a time`
    );
  }
  return null;
}

/**
 * A joiner states its levels at the end of its nonce, much as TLS 1.3 signals versions in its random value. Release
 * 0.1.0 rejects messages with extra fields but takes any nonce, and the handshake's proofs cover it.
 * From level 4 on, three digits before the levels give its memory budget, or 0 if it has none.
 */
export function nonceWithLevels(nonce: string, { minLevel, maxLevel }: LevelRange, budgetBytes: number = 0): string {
  const hex = (value: number, digits: number): string => value.toString(16).padStart(digits, '0');
  const units = Math.min(0xfff, Math.floor(budgetBytes / budgetLimits.unitBytes));
  const budget = maxLevel < featureLevels.release04 ? '' : hex(units, 3);
  const suffix = budget + nonceMarker + hex(minLevel, 2) + hex(maxLevel, 2);
  return nonce.slice(0, -suffix.length) + suffix;
}

export function levelsInNonce(nonce: string): LevelRange {
  if (!nonce.slice(0, -4).endsWith(nonceMarker)) return firstRelease;
  return { minLevel: parseInt(nonce.slice(-4, -2), 16), maxLevel: parseInt(nonce.slice(-2), 16) };
}

export function budgetInNonce(nonce: string): number | null {
  if (levelsInNonce(nonce).maxLevel < featureLevels.release04) return null;
  return parseInt(nonce.slice(-15, -12), 16) * budgetLimits.unitBytes || null;
}

/** "lvls" in ASCII. */
const nonceMarker = '6c766c73';
