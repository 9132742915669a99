// Which damage a user has accepted. A text excuses only an open failure, and never lost or wrong data.

import type { Operation } from '../../../programs/crashes/operations.ts';
import type { Course, PlayedPhase } from './course.ts';
import { hostVolume } from './mounts.ts';
import type { Crash, Damage } from './trial.ts';

/** Among the accepted texts, this one stands for all that new volumes cure, whatever the programs say. */
export const wholeFirstStart = 'first start';

/** The text by which the user has accepted this damage. */
export function acceptanceOf({ subject }: Course, damage: Damage): string | undefined {
  const { said, logged, isCuredByNewVolumes: isCured } = damage;
  // A program may have got over an earlier error.
  const lines = logged === undefined || logged.isEarlier ? [said] : [said, `${logged.service}: ${logged.line}`];
  return subject.accepted.find((text) =>
    text === wholeFirstStart ? isCured : isRefusal(damage) && lines.some((line) => line.includes(text)),
  );
}

/** Whether the application fails openly. Otherwise it has lost data, or shows wrong data. */
export const isRefusal = ({ symptom, followsWrite }: Damage): boolean =>
  symptom === 'does not start' || symptom === 'does not answer' || (symptom === 'cannot write' && !followsWrite);

/** Whether it has kept the look from showing any data. */
export const hidesData = ({ symptom, followsWrite }: Damage): boolean =>
  (symptom === 'does not start' && !followsWrite) || symptom === 'does not answer';

/** Whether no data is at stake: no step has succeeded yet, and the bind mounts still have what they came with. */
export function isCuredByNewVolumes(
  { operations, phases }: Course,
  crash: Crash,
  recovery: readonly Operation[],
  damage: Damage,
): boolean {
  if (crash.phase > 0 || damage.followsWrite) return false;
  const { from } = phases[0] as PlayedPhase;
  const filling = operations.slice(0, from).filter(({ volume }) => volume === hostVolume);
  const first = operations.slice(from, (crash.earlier ?? crash).count);
  const second = crash.earlier === undefined ? [] : crash.operations.slice(0, crash.count);
  return ![...first, ...second, ...recovery].some(changesAnyOf(filling, isRefusal(damage)));
}

/** An append, as to a log, takes nothing away, but it may be what makes the data wrong. */
function changesAnyOf(filling: readonly Operation[], allowsAppends: boolean): (operation: Operation) => boolean {
  const sizes = new Map<number, number>();
  const names = new Set<string>();
  for (const each of filling) {
    if (each.kind === 'inode' && each.data !== undefined)
      sizes.set(each.inode, allowsAppends ? each.data.length : Infinity);
    if (each.kind === 'stored') names.add(`${each.name[0]}/${each.name[1]}`);
  }
  return (operation) => {
    if (operation.volume !== hostVolume) return false;
    if (operation.kind === 'data') return operation.offset < (sizes.get(operation.inode) ?? 0);
    return operation.kind === 'names' && operation.names.some(([folder, name]) => names.has(`${folder}/${name}`));
  };
}
