// How each step of a deployment or a rollback changes the project's releases and its operation.

import { sameContent } from '../../../../cluster/canonical.ts';
import { releaseLimits } from '../../../../cluster/limits/releases.ts';
import { fieldsOf, listAt, textAt } from '../../../../cluster/objects/fields.ts';
import { portListText, publicPortsAnnotation } from '../../../../cluster/objects/network/public-ports.ts';
import type { ServicePort } from '../../../../cluster/objects/types.ts';
import { rollbackTargetOf } from '../../../../cluster/objects/records/projects/releases.ts';
import type {
  Operation,
  Orphan,
  ReleaseList,
  ReleasePoint,
  ReleaseSummary,
} from '../../../../cluster/objects/records/projects/releases.ts';
import { hasSwitched, phaseAfter } from './operation.ts';
import type { Origin } from './origin.ts';
import type { Manifest } from '../translate/context.ts';
import { containersPath } from '../translate/deployed.ts';
import { runsIn } from '../translate/workload.ts';
import type { Unit } from '../translate/workload.ts';
import type { ReleaseEvent } from '../../../../cluster/objects/records/projects/release-events.ts';

export interface Release extends ReleaseSummary {
  /** Empty for an unfinished deployment of the command of 0.7.0, which didn't always record them. */
  readonly units: readonly Unit[];
}

export interface Releases extends ReleaseList<Release> {
  /** What `shoal compose down -v` removed and no deployment has brought back. No rollback leads there. */
  readonly takenDown: readonly Unit[];
}

export const noReleases: Releases = { releases: [], lastNumber: 0, takenDown: [] };

export const releaseAt = ({ releases }: Releases, number: number | undefined): Release | undefined =>
  releases.find((each) => each.number === number);

export const currentUnits = (all: Releases): readonly Unit[] => releaseAt(all, all.current)?.units ?? [];

/** Each service as it was last deployed, even if only others have been started since `down -v`. */
export const deployedUnits = (all: Releases): readonly Unit[] => [
  ...currentUnits(all),
  ...missingFrom(currentUnits(all), all.takenDown),
];

/** The restore point that a new point must not push out, because the way back needs it. */
export const pointToKeep = (all: Releases): string | undefined =>
  releaseAt(all, rollbackTargetOf(all))?.points[0]?.name;

export interface Deployment {
  readonly units: readonly Unit[];
  /** The services that may migrate data. */
  readonly migrations: readonly string[];
  readonly point?: Omit<ReleasePoint, 'migrated'> | undefined;
  /** Its restore point is yet to be taken. */
  readonly awaitsPoint?: boolean | undefined;
  readonly origin?: Origin | undefined;
  readonly now: string;
}

/**
 * Records a deployment before its first write. One that changes nothing is no operation, and no release. One that takes
 * a restore point always is, so that a rollback leads to that point.
 */
export function deploymentBegun(all: Releases, deployment: Deployment): Releases {
  const { operation, current } = all;
  const { point, migrations } = deployment;
  const units = withoutSecrets(deployment.units);
  const isCurrent = point === undefined && deployment.awaitsPoint !== true && isSame(currentUnits(all), units);
  if (isCurrent && (operation === undefined || current === undefined)) return all;
  const next: Omit<Operation, 'target'> = {
    kind: 'deploy',
    phase: phaseAfter(operation, 'deploy'),
    point: point?.name,
    migrated: union(operation?.migrated, migrations),
    finished: stillFinished(all, deployment),
    resumes: operation?.resumes ?? [],
    stopped: operation?.stopped,
    workingHosts: operation?.workingHosts,
  };
  if (isCurrent && current !== undefined) return { ...all, operation: { ...next, target: current } };

  const left = withPoint(all, point);
  const attempt = operation?.kind === 'deploy' ? releaseAt(all, operation.target) : undefined;
  if (attempt !== undefined && attempt.number !== current && isSame(attempt.units, units)) {
    const again = {
      outcome: 'unfinished',
      failure: undefined,
      migrations: union(attempt.migrations, migrations),
    } as const;
    return { ...changed(left, attempt.number, again), operation: { ...next, target: attempt.number } };
  }
  const added = withRelease(left, units, { ...deployment.origin, startedAt: deployment.now, migrations });
  return { ...added, operation: { ...next, target: added.lastNumber } };
}

/** The services that were deployed alone, and that the next attempt neither changes nor migrates. */
function stillFinished(all: Releases, { units, migrations }: Deployment): readonly string[] | undefined {
  const settled = settledUnits(all);
  return all.operation?.finished?.filter((service) => {
    const isOwn = ({ name }: Unit): boolean => name === service;
    return !migrations.includes(service) && isSame(settled.filter(isOwn), units.filter(isOwn));
  });
}

/** The current release's units, except that a service which was since deployed alone has its newer ones. */
export function settledUnits(all: Releases): readonly Unit[] {
  const { target, finished = [] } = all.operation ?? {};
  const deployed = releaseAt(all, target)?.units.filter(({ name }) => finished.includes(name)) ?? [];
  return [...deployed, ...missingFrom(deployed, currentUnits(all))];
}

/** The services that an unfinished deployment changed or may have migrated, and that deploying `part` does not finish. */
export function leftUnfinished(all: Releases, part: readonly Unit[]): string[] {
  const { operation } = all;
  if (operation?.kind !== 'deploy') return [];
  const current = currentUnits(all);
  const attempted = releaseAt(all, operation.target)?.units ?? [];
  const changing = attempted.filter((unit) => !current.some((other) => isSame([other], [unit])));
  const names = changing.map(({ name }) => name);
  return union(names, operation.migrated).filter(
    (name) => operation.finished?.includes(name) !== true && !part.some((unit) => runsIn(unit, name)),
  );
}

/**
 * Records the services that are deployed beside an unfinished deployment, by name or for `compose run`. They become
 * part of its release, so that one rollback undoes both.
 */
export function partBegun(all: Releases, { units: part, point, migrations, origin, now }: Deployment): Releases {
  const { operation } = all;
  if (operation === undefined) return all;
  const finished = operation.finished?.filter((name) => !part.some((unit) => runsIn(unit, name)));
  const next = {
    ...(point === undefined ? all : withPoint(all, point)),
    operation: { ...operation, migrated: union(operation.migrated, migrations), finished },
  };
  const attempt = knownAttempt(all);
  if (attempt === undefined) return next;
  const units = [...withoutSecrets(part), ...missingFrom(part, attempt.units)];
  if (!hasRun(attempt)) {
    const fields = { units, images: imagesOf(units), migrations: union(attempt.migrations, migrations) };
    return changed(next, attempt.number, fields);
  }
  // A rollback may return to a release that has run, so a change needs a new one.
  if (isSame(attempt.units, units)) return next;
  const added = withRelease(next, units, { ...origin, startedAt: now, migrations });
  return { ...added, operation: { ...next.operation, target: added.lastNumber } };
}

/** The deployment stays unfinished, but no longer because of these services. */
export function partSucceeded(all: Releases, part: readonly Unit[]): Releases {
  const { operation } = all;
  if (operation === undefined || knownAttempt(all) === undefined) return all;
  const names = part.map(({ name }) => name);
  return { ...all, operation: { ...operation, finished: union(operation.finished, names) } };
}

/** The release of an unfinished deployment, if its units were recorded. */
function knownAttempt(all: Releases): Release | undefined {
  const attempt = all.operation?.kind === 'deploy' ? releaseAt(all, all.operation.target) : undefined;
  return attempt?.units.length === 0 ? undefined : attempt;
}

const hasRun = ({ outcome }: Release): boolean => outcome === 'succeeded' || outcome === 'rolledBack';

/** Remembers the hosts that answer now, so that a repeated command doesn't take a broken site for the normal state. */
export function withWorkingHosts(all: Releases, hosts: readonly string[]): Releases {
  const { operation } = all;
  if (operation === undefined || hosts.length === 0) return all;
  return { ...all, operation: { ...operation, workingHosts: union(operation.workingHosts, hosts) } };
}

/** Ties the point to the current release, which is being left. Without one, an older point no longer has its data. */
function withPoint(all: Releases, point: Deployment['point']): Releases {
  const migrated = all.operation?.migrated ?? [];
  const taken = point === undefined ? [] : [{ ...point, migrated }];
  if (migrated.length === 0) return changed(all, all.current, { points: taken });
  if (point === undefined) return all;
  const unmigrated = releaseAt(all, all.current)?.points.filter((each) => each.migrated.length === 0) ?? [];
  return changed(all, all.current, { points: [...unmigrated, ...taken] });
}

/** `migrated` lists the services that may have migrated data, without those that the deployment never reached. */
export function operationFailed(all: Releases, reason: string, migrated?: readonly string[]): Releases {
  const { operation } = all;
  if (operation === undefined) return all;
  const phase = phaseAfter(operation, 'failed');
  const next = { ...all, operation: { ...operation, phase, migrated: migrated ?? operation.migrated } };
  const target = releaseAt(all, operation.target);
  if (operation.kind !== 'deploy' || target?.outcome !== 'unfinished') return next;
  return changed(next, target.number, {
    outcome: 'failed',
    failure: reason.slice(0, releaseLimits.failureCharsMax).toWellFormed(),
    migrations: target.migrations.filter((name) => next.operation.migrated.includes(name)),
  });
}

export interface Success {
  /** The units that now run. They may differ from an equal release's in what is not an object, such as their order. */
  readonly units?: readonly Unit[] | undefined;
  /** Services that were taken down and are not among these are forgotten. */
  readonly inFile?: readonly string[] | undefined;
  readonly now: string;
}

export function operationSucceeded(all: Releases, { units, inFile, now }: Success): Releases {
  const { operation, current } = all;
  const target = operation?.target ?? current;
  const { releases, number } = withUnitsRun(all, target, units, now);
  let next = releases;
  if (number !== current) {
    next = changed(next, number, { outcome: 'succeeded', failure: undefined, deployedAt: now });
    if (operation?.kind !== 'deploy' && target !== current) next = changed(next, current, { outcome: 'rolledBack' });
    next = { ...next, current: number, previous: target === current ? all.previous : current };
  }
  // The release runs on its restored data, so its other point is no longer a way back.
  if (operation?.kind === 'dataRollback') next = changed(next, target, { points: [] });
  const takenDown = missingFrom(currentUnits(next), all.takenDown).filter(({ name }) => inFile?.includes(name) ?? true);
  return { ...next, operation: undefined, takenDown };
}

/**
 * Finds the release that `units` are. A release's objects never change, so a rollback that has given its target other
 * values makes a new one, unless the current release has exactly those.
 */
function withUnitsRun(
  all: Releases,
  target: number | undefined,
  given: readonly Unit[] | undefined,
  now: string,
): { releases: Releases; number: number | undefined } {
  const base = releaseAt(all, target);
  if (given === undefined || base === undefined) return { releases: all, number: target };
  const units = withoutSecrets(given);
  if (isSame(base.units, units)) return { releases: changed(all, target, { units }), number: target };
  if (isSame(currentUnits(all), units)) return { releases: all, number: all.current };
  const { user, commit } = base;
  const added = withRelease(all, units, { user, commit, startedAt: now, basedOn: codeOrderOf(all, base.number) });
  return { releases: added, number: added.lastNumber };
}

/** Orders releases by the age of their code. One that a rollback has made is as old as the release that it is based on. */
export const codeOrderOf = (all: Releases, number = 0): number => releaseAt(all, number)?.basedOn ?? number;

/** Records how the operation under way has ended. Call it before the operation is closed. */
export function withEvent(all: Releases, event: Pick<ReleaseEvent, 'at' | 'user' | 'failure'>): Releases {
  const { operation, events = [] } = all;
  if (operation === undefined) return all;
  const [success, failure] =
    operation.kind === 'deploy' ? (['deployed', 'deployFailed'] as const) : (['rolledBack', 'rollbackFailed'] as const);
  const added: ReleaseEvent = {
    ...event,
    kind: event.failure === undefined ? success : failure,
    release: operation.target,
    commit: releaseAt(all, operation.target)?.commit,
    failure: event.failure?.slice(0, releaseLimits.failureCharsMax).toWellFormed(),
  };
  return { ...all, events: [...events, added].slice(-releaseLimits.eventsMax) };
}

/** `hosts` are all of the project's. One whose page wasn't checked stays as it was. */
export function withWatchedHosts(
  all: Releases,
  hosts: readonly string[],
  works: ReadonlyMap<string, boolean>,
): Releases {
  const watched = hosts.filter((host) => works.get(host) ?? all.watchedHosts?.includes(host));
  return { ...all, watchedHosts: watched.length === 0 ? undefined : watched };
}

/** Records a change that `restart` has already made. An unfinished deployment stays what a rollback undoes. */
export function amended(all: Releases, units: readonly Unit[], now: string, origin?: Origin): Releases {
  if (all.operation !== undefined || units.length === 0) return all;
  return operationSucceeded(deploymentBegun(all, { units, migrations: [], origin, now }), { units, now });
}

/** Records a rollback of only the services, or resumes one whose data is already back. */
export function rollbackBegun(all: Releases, target: number): Releases {
  const { operation } = all;
  const phase = phaseAfter(operation, 'rollback');
  if (operation?.target === target && hasSwitched(operation)) return { ...all, operation: { ...operation, phase } };
  return leftFor(all, {
    kind: 'rollback',
    phase,
    target,
    resumes: operation?.resumes ?? [],
    stopped: operation?.stopped,
  });
}

/** `running` names the Deployments that it is about to stop. */
export function dataRollbackBegun(all: Releases, target: number, point: string, running: readonly string[]): Releases {
  const phase = phaseAfter(all.operation, 'rollbackData');
  const resumes = union(all.operation?.resumes, running);
  const stopped = union(all.operation?.stopped, running);
  return leftFor(all, { kind: 'dataRollback', phase, target, point, resumes, stopped });
}

export const undoPointTaken = (all: Releases, undoPoint: string | undefined): Releases => ({
  ...all,
  operation: all.operation && { ...all.operation, undoPoint },
});

function leftFor(all: Releases, rollback: Omit<Operation, 'migrated'>): Releases {
  const { operation, current } = all;
  // The current release is left without a restore point, so an older one no longer has its data.
  const left = operation === undefined && rollback.target !== current ? changed(all, current, { points: [] }) : all;
  const { migrated = [], workingHosts } = operation ?? {};
  return { ...left, operation: { ...rollback, from: replacedBy(all), migrated, workingHosts } };
}

/** The release whose services and data a rollback would replace now. */
export function replacedBy({ operation, current }: Releases): number | undefined {
  if (operation === undefined || hasSwitched(operation)) return current;
  return operation.kind === 'deploy' ? operation.target : operation.from;
}

export interface Switch {
  /** The orphans that were running beside the replaced data. */
  readonly orphans: readonly Orphan[];
  /** Those that were running beside the restored data. */
  readonly resumes: readonly string[];
  /** False after an automatic rollback, so that a later `--rollback` doesn't lead to the release that failed. */
  readonly isUndoable: boolean;
  readonly now: string;
}

/** The volumes now hold the target's data, so it is the current release, although its services haven't started. */
export function dataSwitched(all: Releases, { orphans, resumes, isUndoable, now }: Switch): Releases {
  const { operation, current } = all;
  if (operation === undefined) throw new Error('no data rollback is under way');
  const { target, undoPoint } = operation;
  const from = releaseAt(all, operation.from);
  const releases = all.releases.map((each): Release => {
    if (each.number === target) {
      const points = each.points.filter(({ name }) => name !== operation.point);
      return { ...each, outcome: 'succeeded', deployedAt: now, isDataUndone: undefined, points };
    }
    const outcome = each.number === current ? 'rolledBack' : each.outcome;
    const undo = undoPoint === undefined ? [] : [{ name: undoPoint, migrated: [], orphans }];
    return {
      ...each,
      outcome,
      isDataUndone: each.number > codeOrderOf(all, target),
      points: each === from ? undo : each.points,
    };
  });
  const leadsBack = isUndoable && from !== undefined && from.number !== target && from.units.length > 0;
  const replaced = target === current ? all.previous : current;
  return {
    ...all,
    releases,
    current: target,
    previous: leadsBack ? from.number : replaced,
    operation: { ...operation, phase: phaseAfter(operation, 'switched'), migrated: [], resumes },
  };
}

/** A data rollback has given up before the switch. That leaves what was unfinished `before` it as failed. */
export function dataRollbackCancelled(all: Releases, before: Releases): Releases {
  const { operation } = before;
  if (operation === undefined) return before;
  return { ...before, operation: { ...operation, phase: phaseAfter(all.operation, 'cancelled', operation.kind) } };
}

/** `down --volumes` has removed the data that the releases need. Their numbers aren't used again. */
export const projectRemoved = (all: Releases): Releases => ({
  releases: [],
  lastNumber: all.lastNumber,
  ...(all.events && { events: all.events }),
  takenDown: deployedUnits(all),
});

/** The releases whose migrations are in the data, although they are newer than `target`. */
export const migrationsCrossed = (all: Releases, target: number): Release[] =>
  all.releases.filter(
    (each) => each.number > codeOrderOf(all, target) && each.migrations.length > 0 && each.isDataUndone !== true,
  );

/** Drops the oldest releases until the list is within its limits. `bytesOf` measures a list as it would be stored. */
export function bounded(all: Releases, bytesOf: (all: Releases) => number): Releases {
  const needed = [all.current, all.previous, all.operation?.target, all.operation?.from];
  // Nothing is known of an attempt without units, so it is of no use once its operation has ended.
  const recent = [
    ...all.releases.filter(hasRun).slice(-releaseLimits.succeededMax),
    ...all.releases.filter((each) => !hasRun(each) && each.units.length > 0).slice(-releaseLimits.failedMax),
  ];
  let releases = all.releases.filter((each) => recent.includes(each) || needed.includes(each.number));
  for (const oldest of releases.filter(({ number }) => !needed.includes(number))) {
    if (bytesOf({ ...all, releases }) <= releaseLimits.bytesMax) break;
    releases = releases.filter((each) => each !== oldest);
  }
  return { ...all, releases };
}

/** Adds an unfinished release, whose number is the result's `lastNumber`. */
export function withRelease(all: Releases, units: readonly Unit[], fields: Partial<Release> = {}): Releases {
  const images = imagesOf(units);
  const number = all.lastNumber + 1;
  const release: Release = { number, outcome: 'unfinished', images, migrations: [], points: [], units, ...fields };
  return { ...all, lastNumber: number, releases: [...all.releases, release] };
}

function imagesOf(units: readonly Unit[]): Release['images'] {
  const containers = units.flatMap(({ workload }) => listAt(workload, containersPath));
  const byService = new Map(containers.map((each) => [textAt(each, 'name'), textAt(each, 'image')]));
  return [...byService].map(([service, image]) => ({ service, image }));
}

export const changed = (all: Releases, number: number | undefined, fields: Partial<Release>): Releases => ({
  ...all,
  releases: all.releases.map((each) => (each.number === number ? { ...each, ...fields } : each)),
});

/** The update strategy doesn't count: it says how a release is reached, and an upgrade of Shoal may change it. */
export function isSame(a: readonly Unit[], b: readonly Unit[]): boolean {
  const objectsIn = (units: readonly Unit[]): unknown =>
    Object.fromEntries(
      units.map(({ workload, network = [], schedules = [], sharedNetworks = [] }) => [
        workload.metadata.name,
        [{ ...fieldsOf(workload['spec']), strategy: null }, network.map(withoutPublicList), schedules, sharedNetworks],
      ]),
    );
  return sameContent(objectsIn(a), objectsIn(b));
}

/** Release 0.11.0 listed no public ports, since all were. A list that says the same must not cost a rollback its target. */
function withoutPublicList(object: Manifest): Manifest {
  const { [publicPortsAnnotation]: listed, ...others } = object.metadata.annotations ?? {};
  const isAll = listed === portListText(listAt(object, 'spec.ports') as ServicePort[]);
  const annotations = isAll ? others : (object.metadata.annotations ?? {});
  return { ...object, metadata: { ...object.metadata, annotations } };
}

/** Secrets stay out of the record. They are kept for as long as it names them. */
const withoutSecrets = (units: readonly Unit[]): Unit[] =>
  units.map(({ seed: _seed, ...unit }) => ({ ...unit, secrets: [] }));

export const missingFrom = (units: readonly Unit[], others: readonly Unit[] = []): Unit[] =>
  others.filter(({ name }) => !units.some((unit) => runsIn(unit, name)));

const union = (a: readonly string[] = [], b: readonly string[]): string[] => [...new Set([...a, ...b])];
