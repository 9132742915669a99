// Decides where a rollback leads and with which restore point, and advises a way back after a failure.

import { rollbackTargetOf } from '../../../../cluster/objects/records/projects/releases.ts';
import type { ReleasePoint } from '../../../../cluster/objects/records/projects/releases.ts';
import type { PointList } from '../../../../cluster/protocol/restore-points.ts';
import { rfc3339 } from '../../../../cluster/objects/values/time.ts';
import { hasSwitched } from './operation.ts';
import { releaseAt } from './releases.ts';
import type { Release, Releases } from './releases.ts';

/** `to` is the number given with `--to`. */
export function rollbackTarget(all: Releases, namespace: string, to: number | undefined): Release {
  const target = releaseAt(all, to ?? rollbackTargetOf(all));
  if (target !== undefined && target.units.length > 0) return target;
  if (to === undefined) throw new Error(`the project ${namespace} has no earlier deployment that succeeded`);
  const numbers = all.releases.filter(({ units }) => units.length > 0).map(({ number }) => number);
  const known = numbers.length === 0 ? 'none' : numbers.join(', ');
  throw new Error(`the project ${namespace} has no release ${to}; it has ${known}. See \`shoal compose history\``);
}

/** The rollback command that leads to this release now. */
export function rollbackCommand(all: Releases, number: number, ...flags: readonly string[]): string {
  const to = number === rollbackTargetOf(all) ? [] : [`--to ${number}`];
  return `\`${['shoal deploy --rollback', ...to, ...flags].join(' ')}\``;
}

/**
 * After a failed deployment, the command of 0.7.0 kept that one's point, and recorded no later one that it announced.
 * This adds the newest such point, so that the user chooses.
 */
export function withUnrecordedPoint(all: Releases, target: Release, points: PointList['points']): Release {
  const [only, second] = target.points;
  const recorded = points.find(({ name }) => name === only?.name);
  if (recorded === undefined || second !== undefined || only?.orphans !== undefined) return target;
  if (target.number !== rollbackTargetOf(all)) return target;
  const named = all.releases.flatMap((each) => each.points.map(({ name }) => name));
  const newer = points.find(
    ({ name, reason, phase, takenAtMs }) =>
      reason === 'deployment' && phase !== 'failed' && takenAtMs > recorded.takenAtMs && !named.includes(name),
  );
  return newer === undefined
    ? target
    : { ...target, points: [...target.points, { name: newer.name, migrated: ['a service'] }] };
}

/** The point to return to, or else why there is none. `asked` is the name given with `--point`. */
export function choosePoint(
  all: Releases,
  target: Release,
  { points, obstacle }: Pick<PointList, 'points' | 'obstacle'>,
  asked: string | undefined,
): ReleasePoint | string {
  const { operation } = all;
  const isResumed = operation?.phase === 'restoringData' && operation.target === target.number;
  const wanted = asked ?? (isResumed ? operation.point : undefined);
  const summaryOf = ({ name }: ReleasePoint) => points.find((each) => each.name === name && each.phase !== 'failed');
  const announced = wanted === undefined ? target.points.at(-1) : target.points.find(({ name }) => name === wanted);
  if (announced === undefined && asked !== undefined)
    return `${asked} is not the restore point that was taken when release ${target.number} was left`;
  if (announced === undefined && operation === undefined && target.number === all.current)
    return `release ${target.number} is the current one, and has no restore point to return to`;
  if (announced === undefined) return obstacle ?? `no restore point was taken when release ${target.number} was left`;

  const choices = target.points.flatMap((point) => {
    const summary = summaryOf(point);
    if (summary === undefined) return [];
    const contents =
      point.migrated.length === 0
        ? 'is from before the deployment that failed, and lacks all that was written since'
        : `is from before the last deployment, but ${point.migrated.join(', ')} may already have migrated its data`;
    const command = rollbackCommand(all, target.number, '--data', `--point ${point.name}`);
    return `\n  ${point.name}, of ${rfc3339(summary.takenAtMs)}, ${contents}: ${command}`;
  });
  if (summaryOf(announced) === undefined) {
    const gone = obstacle ?? `the restore point of release ${target.number}, ${announced.name}, has failed or is gone`;
    return choices.length === 0 ? gone : `${gone}. It has another:${choices.join('')}`;
  }
  if (wanted !== undefined || choices.length === 1) return announced;
  return `release ${target.number} has two restore points, so choose one:${choices.join('')}`;
}

/** The last line after a failure. `usable` names the restore points that exist and haven't failed. */
export function wayBackText(all: Releases, usable: readonly string[]): string {
  const { operation } = all;
  const target = releaseAt(all, rollbackTargetOf(all));
  if (operation === undefined || target === undefined) return 'Fix it and deploy again.';

  /** The command that returns to a release with its data, if that is possible. */
  function withData(release: Release | undefined): string | undefined {
    const point = release?.points.find(({ name }) => usable.includes(name));
    if (release === undefined || point === undefined) return undefined;
    const choice = release.points.length > 1 ? [`--point ${point.name}`] : [];
    return rollbackCommand(all, release.number, '--data', ...choice);
  }
  const plain = rollbackCommand(all, target.number);
  const data = withData(target);
  if (operation.kind === 'deploy') {
    if (data === undefined) return `Fix it and deploy again, or go back with ${plain}.`;
    const [older, newer] = target.points;
    const loss =
      newer === undefined || !usable.includes(older?.name ?? '')
        ? ''
        : ` That point is from before an earlier failed deployment; ${newer.name} is newer, but may be migrated.`;
    return `Fix it and deploy again, or go back with ${data}.${loss} With --data, the latest writes are undone too; without it, only the services go back.`;
  }
  if (hasSwitched(operation)) {
    const other = target.points.find(({ name }) => usable.includes(name));
    if (other !== undefined)
      return `Release ${target.number} has another restore point: ${rollbackCommand(all, target.number, '--data', `--point ${other.name}`)}.`;
    const from = releaseAt(all, operation.from);
    const undo = from?.outcome === 'rolledBack' ? withData(from) : undefined;
    const again = rollbackCommand(all, target.number, '--data');
    return undo === undefined
      ? `The data is back. Try the services again with ${again}, or deploy a fix.`
      : `The data is back. Return to what ran before with ${undo}, or try the services again with ${again}.`;
  }
  if (operation.phase === 'restoringData')
    return `The services may be stopped. Finish the rollback with ${rollbackCommand(all, target.number, '--data')}, or deploy a fix.`;
  if (data !== undefined)
    return `Release ${target.number} may not run on today's data. Take that back too, with ${data}.`;
  if (all.current !== undefined && all.current !== target.number)
    return `Return to release ${all.current} with ${rollbackCommand(all, all.current)}, or deploy a fix.`;
  return `Release ${target.number} has no restore point. Deploy a fix, restore a backup, or try again with ${plain}.`;
}
