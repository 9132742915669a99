// Releases and the feature levels they support. A level names a set of rules that every member must follow, above
// all for applying the log. A cluster moves to the next level at one entry of its log, and never back.

import { budgetLimits } from './limits/budget.ts';

/** The level that this release brings. Code assumes the one before it, so raise this alone when a release begins. */
const newestLevel = 12;

/** The levels at which the rules for applying entries or encoding snapshots changed. Only the replay asks for them. */
export const featureLevels = {
  /** The oldest data that opens. Its log names no level. */
  initial: 1,
  /** Quotas count what a resized pod still holds. */
  podResize: 2,
  /** An entry may carry only what an update changed. */
  deltas: 3,
  /** A snapshot's head lists the accounts' debts. */
  debts: 5,
  /** A Service gets its `healthCheckNodePort` in the write that asks for one. */
  healthCheckPorts: 8,
} as const;

/** The levels of the clusters that a peer can serve in. */
export interface LevelRange {
  readonly minLevel: number;
  readonly maxLevel: number;
}
export interface Release extends LevelRange {
  readonly version: string;
}

/** Release 0.N.0 brought level N. Each runs beside its predecessor only. */
const releaseAt = (maxLevel: number): Release => ({
  version: `0.${maxLevel}.0`,
  minLevel: Math.max(featureLevels.initial, maxLevel - 1),
  maxLevel,
});

export const firstRelease = releaseAt(featureLevels.initial);
/** The oldest release whose peers can run beside this one's. */
export const previousRelease = releaseAt(newestLevel - 1);
/** A test keeps the version equal to that of package.json. */
export const thisRelease = releaseAt(newestLevel);

/** The lowest level at which a cluster serves. One that opens older data first raises its level to this. */
export const assumedLevel = thisRelease.minLevel;

export const finishUpgradeHint = 'upgrade every member, then run `shoal upgrade finish`';

/** A member tells the cluster's level here, to anyone with credentials. Releases before 0.12.0 lack the route. */
export const levelPath = '/shoal/v1/level';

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

/** Why a release can't open data that was stored at `level`, or null if it can. No data is too old. */
export const dataMismatch = ({ maxLevel }: LevelRange, level: number): string | null =>
  levelMismatch({ minLevel: featureLevels.initial, maxLevel }, level);

/**
 * A joiner states its levels at the end of its nonce, much as TLS 1.3 signals versions in its random value. Release
 * 0.1.0 rejects messages with extra fields but takes any nonce, and the handshake's proofs cover it.
 * Three digits before the levels give its memory budget, or 0 if it has none.
 */
export function nonceWithLevels(nonce: string, { minLevel, maxLevel }: LevelRange, budgetBytes: number = 0): string {
  const hex = (value: number, digits: number): string => value.toString(16).padStart(digits, '0');
  const units = Math.min(0xfff, Math.floor(budgetBytes / budgetLimits.unitBytes));
  const budget = hex(units, 3);
  const suffix = budget + nonceMarker + hex(minLevel, 2) + hex(maxLevel, 2);
  return nonce.slice(0, -suffix.length) + suffix;
}

export function levelsInNonce(nonce: string): LevelRange {
  if (!nonce.slice(0, -4).endsWith(nonceMarker)) return firstRelease;
  return { minLevel: parseInt(nonce.slice(-4, -2), 16), maxLevel: parseInt(nonce.slice(-2), 16) };
}

export function budgetInNonce(nonce: string): number | null {
  if (levelsInNonce(nonce) === firstRelease) return null;
  return parseInt(nonce.slice(-15, -12), 16) * budgetLimits.unitBytes || null;
}

/** "lvls" in ASCII. */
const nonceMarker = '6c766c73';
