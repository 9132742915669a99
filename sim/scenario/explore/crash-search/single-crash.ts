// Finds the single crashes that are like the second of two in a row, since that may do the harm by itself.

import { changeOf, inodeOf } from '../../../programs/recording/operations.ts';
import type { Operation } from '../../../programs/recording/operations.ts';
import { maskedPath } from '../../../programs/recording/file-kinds.ts';
import type { Course } from '../../runner/crash-trial/course.ts';
import { victimPath } from '../../runner/crash-trial/description.ts';
import type { Crash } from '../../runner/crash-trial/trial.ts';

const candidatesMax = 3;

/** At most one in each phase, the latest first. A recovery's operations are mostly those of any start. */
export function singleCrashesLike(course: Course, second: Crash): Crash[] {
  const { operations } = course;
  const done = second.operations.slice(0, second.count);
  const lastChange = done.findLastIndex(changeOf);
  const wanted = likenessOf(done[lastChange]);
  const syncs = done.slice(lastChange + 1).filter(({ kind }) => kind === 'sync').length;
  const lostPath = victimPath(second);
  const candidates = course.phases.flatMap(({ from, to }, phase): Crash[] => {
    const index = operations.slice(from, to).findLastIndex((each) => likenessOf(each) === wanted);
    if (index < 0 || wanted === undefined) return [];
    const count = afterSyncs(operations, from + index + 1, to, syncs);
    const state = { phase, operations, count, loses: second.loses, restart: second.restart };
    if (lostPath === undefined) return [{ ...state, victim: undefined, earlier: undefined }];
    const naming = operations.slice(from, count).findLast((each) => pathAfter(each) === maskedPath(lostPath));
    const inode = naming && inodeOf(naming);
    if (naming === undefined || inode === undefined) return [];
    return [{ ...state, victim: { volume: naming.volume, inode }, earlier: undefined }];
  });
  return candidates.reverse().slice(0, candidatesMax);
}

function pathAfter(operation: Operation | undefined): string | undefined {
  const change = changeOf(operation);
  return change && maskedPath(change.to ?? change.path);
}

function likenessOf(operation: Operation | undefined): string | undefined {
  const change = changeOf(operation);
  return change && `${change.kind} ${pathAfter(operation)}`;
}

/** The count after so many syncs, as far as those come before the next change. */
function afterSyncs(operations: readonly Operation[], start: number, end: number, syncs: number): number {
  let count = start;
  let left = syncs;
  for (let index = start; index < end && left > 0 && !changeOf(operations[index]); index += 1) {
    if (operations[index]?.kind !== 'sync') continue;
    left -= 1;
    count = index + 1;
  }
  return count;
}
