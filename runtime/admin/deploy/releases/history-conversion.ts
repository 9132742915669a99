// Converts between the releases and the history, which is all that a project or backup of 0.7.0 or earlier has.

import { rollbackTargetOf } from '../../../../cluster/objects/records/projects/releases.ts';
import type { Operation } from '../../../../cluster/objects/records/projects/releases.ts';
import type { History } from '../live/history.ts';
import { declaredMigrations } from './migrations.ts';
import { hasSwitched } from './operation.ts';
import { changed, isSame, releaseAt, replacedBy, withRelease } from './releases.ts';
import type { Release, Releases } from './releases.ts';
import { hashOf } from '../translate/context.ts';
import type { Unit } from '../translate/workload.ts';

/** In a history, an unfinished project rolls back to `current`, so the target of an unfinished rollback goes there. */
export function historyOf(all: Releases): History {
  const { operation, takenDown } = all;
  const target = releaseAt(all, rollbackTargetOf(all));
  const current = operation === undefined ? releaseAt(all, all.current) : target;
  const previous = releaseAt(all, current?.number === all.current ? all.previous : all.current);
  const left = leftOf(all, hasSwitched(operation) ? previous : target);
  const history = {
    current: current?.units,
    previous: previous?.units,
    takenDown,
    deployedAt: current && { current: current.deployedAt, previous: previous?.deployedAt },
    left,
  };
  if (operation === undefined) return history;
  if (hasSwitched(operation)) return { ...history, isUnfinished: true, returning: { hasSwitched: true } };
  const attempted = releaseAt(all, replacedBy(all))?.units;
  const returning = { hasSwitched: false, undoPoint: operation.undoPoint };
  return {
    ...history,
    isUnfinished: true,
    attempted: left !== undefined && attempted?.length ? attempted : undefined,
    returning: operation.kind === 'dataRollback' ? returning : undefined,
  };
}

function leftOf({ operation }: Releases, owner: Release | undefined): History['left'] {
  const point = operation?.phase === 'restoringData' ? operation.point : owner?.points.at(-1)?.name;
  return owner === undefined || point === undefined ? undefined : { hash: hashOf(owner.units), point };
}

/** The releases according to a history that was written without the list. It wins wherever the two disagree. */
export function withHistory(stored: Releases, history: History): Releases {
  let all: Releases = { ...stored, takenDown: history.takenDown ?? [] };

  /** The number of the newest release with these units, which is added if there is none. */
  function numberOf(units: readonly Unit[], other?: number): number {
    const known = all.releases.findLast((each) => each.number !== other && isSame(each.units, units));
    if (known !== undefined) return known.number;
    const migrations = declaredMigrations(units, all.releases.at(-1)?.units ?? units);
    all = withRelease(all, units, { migrations });
    return all.lastNumber;
  }

  function adopt(units: readonly Unit[], number: number, deployedAt: string | undefined): void {
    const known = releaseAt(all, number);
    const isLeft = number === (isCurrentLeft ? current : previous) && history.left?.hash === hashOf(units);
    const name = isLeft ? history.left?.point : undefined;
    const isKnownPoint = known?.points.some((each) => each.name === name) === true;
    const points = name === undefined ? [] : [{ name, migrated: [] }];
    const outcome = number !== current && known?.outcome === 'rolledBack' ? 'rolledBack' : 'succeeded';
    all = changed(all, number, { units, outcome, failure: undefined, deployedAt, ...(!isKnownPoint && { points }) });
  }

  const isCurrentLeft = history.isUnfinished === true && history.returning?.hasSwitched !== true;
  // Number the older one first. Two releases in a row can have the same units, and then `current` is the newer.
  const isTwin = history.previous !== undefined && isSame(history.previous, history.current ?? []);
  const twin = isTwin && history.current !== undefined ? numberOf(history.current) : undefined;
  const previous = history.previous && numberOf(history.previous, twin);
  const current = history.current && numberOf(history.current, previous);
  // If the release that was current has been left since, nobody knows with which point.
  if (stored.current !== current && stored.current !== previous) all = changed(all, stored.current, { points: [] });
  if (history.previous && previous !== undefined) adopt(history.previous, previous, history.deployedAt?.previous);
  if (history.current && current !== undefined) adopt(history.current, current, history.deployedAt?.current);

  function operationOf(): Operation | undefined {
    const { isUnfinished = false, returning, attempted = [], left } = history;
    const common = {
      migrated: [],
      resumes: stored.operation?.resumes ?? [],
      workingHosts: stored.operation?.workingHosts,
    };
    if (returning?.hasSwitched === true && current !== undefined)
      return { ...common, kind: 'dataRollback', phase: 'rollingBack', target: current, from: previous };
    if (!isUnfinished && returning === undefined) return undefined;
    const from = isUnfinished ? numberOf(attempted) : current;
    const target = isUnfinished ? current : previous;
    if (returning !== undefined && target !== undefined) {
      const points = { point: left?.point, undoPoint: returning.undoPoint };
      return { ...common, ...points, kind: 'dataRollback', phase: 'restoringData', target, from };
    }
    if (from === undefined) return undefined;
    const migrated = declaredMigrations(attempted, history.current ?? []);
    return { ...common, kind: 'deploy', phase: 'deploying', target: from, migrated, isKindUnknown: true };
  }
  const operation = operationOf();
  return { ...all, current, previous, operation };
}
