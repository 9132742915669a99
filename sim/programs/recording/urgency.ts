// How likely each kind of crash state is to break a program, and whether a pass needs it.

import type { FileChange } from '../kernel/disk-events.ts';
import type { FileKind } from './file-kinds.ts';
import type { LossKind } from './states.ts';

/** In the order in which they are tried. */
export const urgencies = ['emptied', 'unsynced', 'half-replaced', 'needed', 'likely', 'other'] as const;
export type Urgency = (typeof urgencies)[number];

/** The minimum is one state of each kind with such an urgency. */
export const isInMinimum = (urgency: Urgency): boolean => urgencies.indexOf(urgency) <= urgencies.indexOf('needed');

const ofKills: Readonly<Record<FileChange['kind'], Urgency>> = {
  truncate: 'emptied',
  rename: 'half-replaced',
  link: 'half-replaced',
  create: 'needed',
  remove: 'needed',
  write: 'likely',
};

/** Of a kill just after the change. `file` is the one that it leaves behind. */
export function urgencyOfKill({ kind }: FileChange, { reader, isTemporary }: FileKind): Urgency {
  if (kind === 'create' && isTemporary) return 'half-replaced';
  if (reader === 'start') return ofKills[kind];
  return reader === 'look' ? 'likely' : 'other';
}

/** Of a power cut that hits one file. With `isInUse`, a step has written it, so a torn end may hold a user's data. */
export function urgencyOfLoss(loses: LossKind, { reader, isRewritten }: FileKind, isInUse: boolean): Urgency {
  if (reader !== 'start') return reader === 'look' ? 'likely' : 'other';
  if (loses === 'data') return isRewritten ? 'half-replaced' : 'likely';
  if (!isInUse) return 'likely';
  return loses === 'sectors' ? 'emptied' : 'needed';
}

/** Of a crash at the end of a phase. One that loses all data damages every unsynced file at once. */
export function urgencyAtEnd(loses: LossKind, hasUnsyncedData: boolean): Urgency {
  if (loses === 'all data' && hasUnsyncedData) return 'unsynced';
  return loses === 'nothing' ? 'likely' : 'needed';
}
