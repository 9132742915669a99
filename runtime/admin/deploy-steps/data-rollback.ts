// Restores the data for `shoal deploy --rollback --data`. Every service stops before the volumes switch, so the newer
// version never sees the older data. The operation records each step, so that the command can be run again.

import { messageOf } from '../../../cluster/error-message.ts';
import { at } from '../../../cluster/objects/fields.ts';
import type { ReleasePoint } from '../../../cluster/objects/records/projects/releases.ts';
import type { Deployment, KubeObject } from '../../../cluster/objects/types.ts';
import type { PointSummary } from '../../../cluster/protocol/restore-points.ts';
import type { Client } from '../../../sdk/client.ts';
import { endRestore, listPoints, preparePoint, switchToPoint, watchPoint } from '../backup/points.ts';
import { findIn, kinds, listInstalled, workloadsIn } from '../deploy/live/installed.ts';
import { orphansIn, projectClaims, versionOf } from '../deploy/releases/migrations.ts';
import { timeNow } from '../deploy/releases/release-store.ts';
import {
  changed,
  codeOrderOf,
  currentUnits,
  dataRollbackBegun,
  dataRollbackCancelled,
  dataSwitched,
  releaseAt,
  replacedBy,
  undoPointTaken,
} from '../deploy/releases/releases.ts';
import type { Releases } from '../deploy/releases/releases.ts';
import { isLive } from '../deploy/releases/rollback-checks.ts';
import { isActive } from '../deploy/situation.ts';
import { startWorkload, stopWorkload } from '../deploy/live/stop.ts';
import { hashOf } from '../deploy/translate/context.ts';
import { claimsNamedBy } from '../deploy/translate/deployed.ts';
import type { Unit } from '../deploy/translate/workload.ts';
import { choosePoint, rollbackCommand, withUnrecordedPoint } from '../deploy/releases/way-back.ts';
import { computer } from '../../client/computer.ts';
import { describePoint, describePoints, takeUndoPoint } from '../backup/point-restore.ts';
import { warn } from './report.ts';
import { settleDataRollback } from './restore-point.ts';
import type { Rollback } from './rollback.ts';
import { isRunInProgress } from '../../../cluster/objects/records/projects/schedules.ts';
import { isServer } from '../../../cluster/objects/records/projects/servers.ts';

export interface DataPlan {
  readonly point: PointSummary;
  /** What the release has recorded about that point. */
  readonly recorded: ReleasePoint;
  readonly installed: readonly KubeObject[];
  readonly claims: readonly string[];
}

/** The steps that only an automatic rollback has. If one rejects, the services go on with the present data. */
export interface AutomaticSteps {
  /** Runs after the last long step, just before the services stop. */
  beforeStop(): Promise<void>;
  /** Returns a stored restore point of the data that is about to be replaced, if it could take one. */
  savePresent(): Promise<string | undefined>;
}

/** A pod still terminating this long after its grace period is assumed to be on an unreachable node. */
const stopSlackMs = 15_000;

/** Finds the target's restore point, and waits until it is stored. `asked` is the name given with `--point`. */
export async function planDataRollback(
  rollback: Rollback,
  asked: string | undefined,
  timeoutMs = Infinity,
): Promise<DataPlan> {
  const { client, namespace, store } = rollback;
  const [list, installed] = await Promise.all([listPoints(rollback), listInstalled(client, namespace)]);
  const target = withUnrecordedPoint(store.get(), rollback.target, list.points);
  const recorded = choosePoint(store.get(), target, list, asked);
  // With two points, the reason itself ends with the commands to choose from.
  if (typeof recorded === 'string' && target.points.length > 1)
    throw new Error(`nothing was changed, because ${recorded}`);
  if (typeof recorded === 'string')
    throw new Error(
      [
        `nothing was changed, because ${recorded}`,
        ...dataOfCurrent(store.get(), target.number, list.points),
        'Without --data, only the services go back.',
        describePoints(namespace, list.points),
      ].join('\n'),
    );
  if (list.points.some(({ name, phase }) => name === recorded.name && phase !== 'stored'))
    computer().console.log(`Waiting until the restore point ${recorded.name} is uploaded.`);
  const deadlineMs = computer().nowMs() + timeoutMs;
  const point = await watchPoint(rollback, recorded.name, ({ phase }) => {
    if (phase !== 'stored' && computer().nowMs() > deadlineMs) throw new Error('its upload takes too long');
    return phase === 'stored';
  });
  return { point, recorded, installed, claims: projectClaims(installed, target.units) };
}

/** After a rollback of only the services, `--rollback` leads forward again, which is rarely what `--data` is meant for. */
function dataOfCurrent(all: Releases, target: number, points: readonly PointSummary[]): string[] {
  const current = releaseAt(all, codeOrderOf(all, all.current));
  if (current === undefined || current.number === target) return [];
  if (!current.points.some(({ name }) => points.some((each) => each.name === name))) return [];
  const command = rollbackCommand(all, current.number, '--data');
  return [`To give the current release, ${all.current}, the data that it was left with, run ${command}.`];
}

export function describeDataRollback(rollback: Rollback, plan: DataPlan): string {
  const { point, recorded, installed, claims } = plan;
  const resumes = resumedBy(rollback, plan);
  // An interrupted run of this rollback may have stopped them already.
  const stopped = rollback.store.get().operation?.resumes ?? [];
  const ran = (workload: KubeObject): boolean => isActive(workload) || stopped.includes(workload.metadata.name);
  const others = orphansIn(installed, rollback.target.units, ran).map(({ name }) => name);
  const stopping = others.filter((name) => !resumes.includes(name));
  return [
    describePoint(point, claims),
    ...(recorded.migrated.length === 0
      ? []
      : [`It was taken after a failed deployment, in which ${recorded.migrated.join(', ')} may have migrated data.`]),
    'Every service stops while the volumes switch, even one that is unchanged.',
    ...stopping.map((name) => `${name} stays stopped, because it didn't run in this version when the point was taken.`),
  ].join('\n');
}

/** The Deployments outside the target that ran when its point was taken. */
function resumedBy({ store, target }: Rollback, { recorded, installed }: DataPlan): string[] {
  const all = store.get();
  const deployments = workloadsIn(installed).filter(isServer);
  const newer = all.releases.filter(({ number }) => number >= target.number).flatMap(({ units }) => units);
  function ranThen(workload: KubeObject): boolean {
    const { name } = workload.metadata;
    const version = hashOf(versionOf(workload));
    if (recorded.orphans !== undefined)
      return recorded.orphans.some((each) => each.name === name && each.version === version);
    // The command of 0.7.0 didn't record them, but one that no later release has must be older than the point.
    const isRunning = isActive(workload) || all.operation?.resumes.includes(name) === true;
    return isRunning && !newer.some((unit) => unit.workload.metadata.name === name);
  }
  return deployments.filter(ranThen).map(({ metadata }) => metadata.name);
}

/**
 * Restores the data. Afterwards the services are stopped and no pod can mount the claims, until the caller deploys the
 * rollback target.
 */
export async function rollBackData(
  rollback: Rollback,
  plan: DataPlan,
  timeoutMs: number,
  automatic?: AutomaticSteps,
): Promise<void> {
  const { client, store, target } = rollback;
  const { point, installed, claims } = plan;
  const before = store.get();
  const wasRestoring = before.operation?.phase === 'restoringData';
  const isResumed = wasRestoring && before.operation.point === point.name;
  if (!isResumed) {
    await settleDataRollback(rollback, before);
    await cancelAbandonedRestore(rollback);
  }
  const workloads = workloadsIn(installed).filter((each) => each.kind !== 'Job' || isActive(each));
  const running = workloads.filter((each) => isServer(each) && isActive(each));
  const names = running.map(({ metadata }) => metadata.name);
  const begun = dataRollbackBegun(await withUnitsReached(rollback, installed), target.number, point.name, names);
  await store.save(isResumed ? undoPointTaken(begun, before.operation.undoPoint) : begun);
  // Stop the one-off Jobs that use claims, because the cluster refuses to restore a claim while one runs.
  await stopAll(
    client,
    workloads.filter((each) => each.kind === 'Job' && claimsNamedBy(each).length > 0),
  );
  // No scheduled run starts from now on. One in progress would go on with the newer code and the older data.
  if (before.releases.some(({ units }) => units.some(({ schedules }) => schedules !== undefined))) {
    const { items: jobs } = await client.list(kinds.job, { namespace: rollback.namespace });
    const runs = jobs.filter(isRunInProgress);
    for (const { metadata } of runs) computer().console.log(`Stopping the scheduled run ${metadata.name}.`);
    await stopAll(client, runs);
  }

  let hasStopped = false;
  let mayGiveUp = !wasRestoring;
  async function prepare(): Promise<void> {
    const obstacle = await preparePoint(rollback, claims, timeoutMs);
    if (obstacle !== null)
      warn(`the services may stop for longer, because the present data could not be copied first: ${obstacle}`);
  }
  async function beforeSwitch(): Promise<string | undefined> {
    await automatic?.beforeStop();
    client.extendPatience();
    mayGiveUp &&= automatic !== undefined;
    computer().console.log(
      'Stopping the services. They stay stopped until this rollback, or another deployment, has finished.',
    );
    await stopAll(client, workloads);
    hasStopped = true;
    const undoPoint = await (automatic?.savePresent() ?? takeUndoPoint(rollback, claims, target.points[0]?.name));
    await store.save(undoPointTaken(store.get(), undoPoint));
    mayGiveUp = false;
    return undoPoint;
  }
  try {
    await switchToPoint(rollback, point.name, { print: computer().console.log, prepare, beforeSwitch });
  } catch (error) {
    if (mayGiveUp) await giveUp(rollback, before, running);
    throw error;
  }
  // An interrupted `shoal restore` of the same point may have begun the switch, and that command stops no service.
  if (!hasStopped) await stopAll(client, workloads);
  const all = store.get();
  const hadRun = (workload: KubeObject): boolean => all.operation?.resumes.includes(workload.metadata.name) === true;
  const orphans = orphansIn(installed, releaseAt(all, replacedBy(all))?.units ?? [], hadRun);
  const resumes = resumedBy(rollback, plan);
  await store.save(dataSwitched(all, { orphans, resumes, isUndoable: automatic === undefined, now: timeNow() }));
}

/** This command holds the lock, so a restore of a point that is still under way belongs to one that was interrupted. */
async function cancelAbandonedRestore(rollback: Rollback): Promise<void> {
  const { restore } = await listPoints(rollback);
  if (restore === null || restore.phase === 'switched') return;
  await endRestore(rollback, 'cancel');
  if (restore.phase !== 'failed') computer().console.log(`Ended the unfinished restore of ${restore.point}.`);
}

/** Leaves the project as it was before a data rollback that has not switched anything. */
async function giveUp(rollback: Rollback, before: Releases, running: readonly KubeObject[]): Promise<void> {
  const { client, store } = rollback;
  await endRestore(rollback, 'cancel');
  for (const workload of running) {
    const live = await client.get<Deployment>(workload);
    if (live !== null && !isActive(live)) await startWorkload(client, live);
  }
  await store.save(dataRollbackCancelled(store.get(), before));
}

/**
 * Records a failed deployment as it left the services, to be deployed again if the user undoes the rollback. Services
 * that it never reached keep their earlier version.
 */
async function withUnitsReached({ client, store }: Rollback, installed: readonly KubeObject[]): Promise<Releases> {
  const all = store.get();
  const attempt = all.operation?.kind === 'deploy' ? releaseAt(all, all.operation.target) : undefined;
  if (attempt === undefined || attempt.number === all.current || attempt.deployedAt !== undefined) return all;
  const units: Unit[] = [];
  for (const unit of attempt.units) {
    if (await isLive(client, unit, installed)) units.push(unit);
    else units.push(...currentUnits(all).filter(({ workload }) => findIn([workload], unit.workload)));
  }
  return changed(all, attempt.number, { units });
}

/**
 * Stops the workloads, without waiting indefinitely for pods on a lost node. That is safe, because the cluster doesn't
 * switch a volume until its pods can no longer write.
 */
async function stopAll(client: Client, workloads: readonly KubeObject[]): Promise<void> {
  const startMs = computer().nowMs();
  async function stop(workload: KubeObject): Promise<void> {
    const graceMs = Number(at(workload, 'spec.template.spec.terminationGracePeriodSeconds') ?? 30) * 1000;
    const deadlineMs = startMs + graceMs + stopSlackMs;
    try {
      await stopWorkload(client, workload, deadlineMs - computer().nowMs());
    } catch (error) {
      if (computer().nowMs() < deadlineMs) throw error;
      if (isActive((await client.get<KubeObject>(workload)) ?? undefined)) throw error;
      warn(`going on without waiting longer for ${workload.metadata.name}: ${messageOf(error)}`);
    }
  }
  await Promise.all(workloads.map(stop));
}
