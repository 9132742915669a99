// The cluster's feature level, and what the operator has said about the next one.

import { objectKey } from '../ids.ts';
import { createOp, newborn, updateOp } from '../objects/objects.ts';
import type { Birth } from '../objects/objects.ts';
import type { KubeObject } from '../objects/types.ts';
import { get } from './query.ts';
import { contentsOf } from './state.ts';
import type { State } from './state.ts';
import type { Op } from './types.ts';
import { assumedLevel } from '../release.ts';
import { levelSupports } from '../features.ts';
import type { Feature } from '../features.ts';
import { recordResource } from '../objects/record-kinds.ts';

/** The level that the log has reached. Only the replay and the opening may act on one below the assumed level. */
export const storedLevelOf = (state: State): number => contentsOf(state).level;

export const levelOf = (state: State): number => Math.max(storedLevelOf(state), assumedLevel);

/** Whether the state is still below the assumed level. Such a cluster elects and replicates, but takes no write. */
export const isOpening = (state: State): boolean => state.revision > 0 && storedLevelOf(state) < assumedLevel;

export const supports = (state: State, feature: Feature): boolean => levelSupports(levelOf(state), feature);

/** The index of the entry that turned the level on; 0 at the initial level. */
export const levelIndexOf = (state: State): number => contentsOf(state).levelIndex;

/** When the next level turns on, once every member supports it: after a delay, not at all, or at once. */
export const upgradeModes = ['auto', 'hold', 'now'] as const;
export type UpgradeMode = (typeof upgradeModes)[number];

interface UpgradeSetting extends KubeObject {
  readonly mode: UpgradeMode;
  readonly atLevel: number;
}

/** No path of the API leads to this resource. */
const settings = recordResource('settings');
const name = 'upgrade';
const key = objectKey(settings, '', name);

/** A mode lapses when the level changes. */
export function upgradeModeOf(state: State): UpgradeMode {
  const stored = get<UpgradeSetting>(state, key);
  return stored?.atLevel === levelOf(state) ? stored.mode : 'auto';
}

export function upgradeModeOp(state: State, mode: UpgradeMode, birth: Birth): Op {
  const stored = get<UpgradeSetting>(state, key);
  const setting = { mode, atLevel: levelOf(state) };
  if (stored !== null) return updateOp(settings, stored, { ...stored, ...setting });
  return createOp(settings, newborn({ apiVersion: 'v1', kind: 'Setting', metadata: { name }, ...setting }, birth));
}
