// Which damage a user has accepted. An accepted text stands for one known finding, and must not excuse any other.

import type { Operation } from '../../../programs/crashes/operations.ts';
import { insteadOfWords } from './answers.ts';
import type { Course, PlayedPhase } from './course.ts';
import { hostVolume } from './mounts.ts';
import type { Crash, Damage } from './trial.ts';

/** Among the accepted texts, this one stands for all that new volumes cure, whatever the programs say. */
export const wholeFirstStart = 'first start';

/** The text by which the user has accepted this damage. */
export function acceptanceOf({ subject }: Course, damage: Damage): string | undefined {
  return subject.accepted.find((text) =>
    text === wholeFirstStart ? damage.isCuredByNewVolumes : describes(text, damage),
  );
}

/** An error's words may also be what a look shows of lost data, or what it expects, so that takes both sides. */
function describes(text: string, damage: Damage): boolean {
  const { said, logged } = damage;
  if (!isRefusal(damage)) return text.trim().includes(insteadOfWords) && said.includes(text);
  if (said.includes(text)) return true;
  // A program may have recovered from an earlier error.
  return logged !== undefined && !logged.isEarlier && `${logged.service}: ${logged.line}`.includes(text);
}

/** Whether the application fails openly. Otherwise it has lost data, or shows wrong data. */
export const isRefusal = ({ symptom, isSilent }: Damage): boolean =>
  symptom === 'does not start' || symptom === 'does not answer' || (symptom === 'cannot write' && isSilent !== true);

/** Whether it has kept the look from showing any data. */
export const hidesData = ({ symptom, wasHidden }: Damage): boolean =>
  (symptom === 'does not start' && wasHidden !== true) || symptom === 'does not answer';

/** Whether the damage shows before any step has succeeded, and leaves the files that the project came with alone. */
export function isCuredByNewVolumes({ operations, phases }: Course, crash: Crash, damage: Damage): boolean {
  if (crash.phase > 0 || damage.wasHidden || damage.isSilent) return false;
  const { from, to } = phases[0] as PlayedPhase;
  const count = crash.earlier === undefined ? crash.count : to;
  return !changesBoundFiles(operations.slice(0, from), operations.slice(from, count));
}

function changesBoundFiles(filling: readonly Operation[], later: readonly Operation[]): boolean {
  const bound = filling.flatMap((each) => (each.kind === 'stored' && each.volume === hostVolume ? [each.name] : []));
  const inodes = new Set(bound.map(([, , inode]) => inode));
  const names = new Set(bound.map(([folder, name]) => `${folder}/${name}`));
  return later.some((each) => {
    if (each.volume !== hostVolume) return false;
    if (each.kind === 'data') return inodes.has(each.inode);
    return each.kind === 'names' && each.names.some(([folder, name]) => names.has(`${folder}/${name}`));
  });
}
