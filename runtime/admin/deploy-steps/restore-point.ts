// Plans and takes the restore point before a deployment, and handles a failure to take it.

import { messageOf } from '../../../cluster/error-message.ts';
import { pointLimits } from '../../../cluster/limits/restore-points.ts';
import { volumeTaskLimits } from '../../../cluster/limits/volume-tasks.ts';
import { at } from '../../../cluster/objects/fields.ts';
import { isCopying, isPending } from '../../../cluster/objects/records/backups/restore-points.ts';
import type { PointList, PointSummary } from '../../../cluster/protocol/restore-points.ts';
import type { Client } from '../../../sdk/client.ts';
import { gapText } from '../backup/gaps.ts';
import { abandonPoint, endRestore, listPoints, takePoint } from '../backup/points.ts';
import type { PointScope } from '../backup/points.ts';
import { projectClaims } from '../deploy/releases/migrations.ts';
import { hasSwitched } from '../deploy/releases/operation.ts';
import type { ReleaseStore } from '../deploy/releases/release-store.ts';
import { pointToKeep } from '../deploy/releases/releases.ts';
import type { Releases } from '../deploy/releases/releases.ts';
import { wayBackText } from '../deploy/releases/way-back.ts';
import { computer } from '../../client/computer.ts';
import { until } from '../../client/waiting.ts';
import { confirmed } from '../../client/ask.ts';
import type { DeployFlags } from './flags.ts';
import type { NextRelease } from './release.ts';
import { warn } from './report.ts';

export interface PlannedPoint extends PointScope {
  readonly claims: readonly string[];
  /** The deployment waits for the upload. */
  readonly isRequired: boolean;
  /** The deployment goes on if the point fails. */
  readonly isOptional: boolean;
  /** The deployment can't go on while the point is being copied, because it is required or a volume is to grow. */
  readonly needsFullCopy: boolean;
  /** The restore point to protect from pruning, because a rollback needs it until this deployment has begun. */
  readonly keep: string | undefined;
  print(line: string): void;
}

export const requiresPoint = ({ project }: NextRelease): boolean => at(project, 'x-shoal.restore_point') === 'required';

const skipAdvice =
  'To deploy without one, pass --no-restore-point. If a point can never be taken, say `x-shoal: {restore_point: optional}` in the file';

/**
 * Decides whether to take a restore point, and prints that line of the plan. Returns null if none is to be taken.
 * Queries the cluster only if the deployment may migrate data.
 */
export async function planPoint(
  client: Client,
  next: NextRelease,
  migrating: readonly string[],
  flags: DeployFlags,
  growing: readonly string[] = [],
): Promise<PlannedPoint | null> {
  const { namespace, units } = next.plan;
  const claims = projectClaims(next.facts.installed, units);
  if (migrating.length === 0 || claims.length === 0) return null;

  const print = next.isForRun === true ? computer().console.error : computer().console.log;
  const cause = `${migrating.join(', ')} may migrate data`;
  if (flags.restorePoint === false) {
    print(`No way back for the data: ${cause}, and --no-restore-point skips the restore point.`);
    return null;
  }
  const isRequired = requiresPoint(next);
  const isOptional = at(next.project, 'x-shoal.restore_point') === 'optional';
  const list = await listPoints({ client, namespace });
  if (list.obstacle !== null) {
    if (!isOptional && list.isDisposable !== true)
      throw new Error(
        `nothing was changed, because ${cause}, and no restore point can be taken: ${list.obstacle}. ${skipAdvice}`,
      );
    print(`There will be no way back for the data: ${cause}, and ${list.obstacle}.`);
    return null;
  }
  const lacking = list.wouldLack?.filter(({ claim }) => claims.includes(claim)) ?? [];
  const saved = claims.filter((name) => !lacking.some(({ claim }) => claim === name));
  print(
    saved.length === 0
      ? `${cause}, but a restore point could hold none of the volumes.`
      : `A restore point of ${saved.join(', ')} is taken first, because ${cause}.`,
  );
  for (const { claim, reason } of lacking) print(`There will be no way back for the volume ${claim}: ${reason}.`);
  if (saved.length === 0) return null;
  const needsFullCopy = isRequired || growing.some((claim) => claims.includes(claim));
  for (const line of waitLines(list, isOptional && !needsFullCopy)) print(line);
  const all = next.store.get();
  // The nodes keep only the newest point, unless an older one is from before a deployment that has failed.
  const keep = list.staysOnNodes === true && all.operation === undefined ? undefined : pointToKeep(all);
  return { client, namespace, claims, isRequired, isOptional, needsFullCopy, keep, print };
}

function waitLines({ points, backingUp = [] }: PointList, isLimited: boolean): string[] {
  const limit = isLimited ? `, for at most ${pointLimits.delayMsMax / 1000} s` : '';
  const backup = `A running backup is saving ${backingUp.join(', ')}, so the point may have to wait for it${limit}.`;
  const earlier = `An earlier point is still being copied, so this one may have to wait${limit}.`;
  return [...(backingUp.length > 0 ? [backup] : []), ...(points.some(isCopying) ? [earlier] : [])];
}

/**
 * Takes the planned restore point and returns its name, or undefined if the deployment goes on without one. `attemptWith`
 * gives the releases with this attempt. They are saved first, and again before the point is announced: otherwise a
 * rollback after an interruption would undo the good release before this one.
 */
export async function takePlannedPoint(
  planned: PlannedPoint | null,
  store: ReleaseStore,
  attemptWith: (pointName: string | undefined) => Releases,
  flags: DeployFlags,
): Promise<string | undefined> {
  if (planned === null) return undefined;
  const before = store.get();
  await store.save(attemptWith(undefined));
  const startMs = computer().nowMs();
  const point = await takeOrGoOn(planned, flags).catch(async (error: unknown) => {
    await store.save(before).catch((cause: unknown) => {
      throw new Error(`${messageOf(error)}\nThe attempt may still be listed as unfinished: ${messageOf(cause)}`);
    });
    throw error;
  });
  if (point === undefined) return undefined;
  await store.save(attemptWith(point.name));
  if (isCopying(point)) planned.print(`Going on while the restore point ${point.name} is being copied.`);
  else
    planned.print(`Took the restore point ${point.name} in ${((computer().nowMs() - startMs) / 1000).toFixed(1)} s.`);
  for (const { claim, reason } of point.lacking) warn(`the restore point lacks the volume ${claim}: ${reason}`);
  const { gapMs = 0, gapCause: cause } = point;
  if (gapMs > 0) warn(`the restore point's volumes ${gapText({ gapMs, cause })}`);
  if (point.message !== '') warn(`the restore point: ${point.message}`);
  return point.name;
}

/** Rejects if the point fails, and the deployment must not go on without it. */
async function takeOrGoOn(planned: PlannedPoint, flags: DeployFlags): Promise<PointSummary | undefined> {
  const { claims, isRequired, isOptional, needsFullCopy, keep } = planned;
  const timeoutMs = needsFullCopy ? flags.timeout : pointLimits.delayMsMax;
  const request = { reason: 'deployment', claims, isRequired: !isOptional, keep } as const;
  const wait = {
    needsUpload: isRequired,
    acceptsCopying: !needsFullCopy,
    totalMsMax: flags.timeout,
    isPatient: !isOptional,
  };
  let point: PointSummary;
  try {
    point = await takePoint(planned, request, timeoutMs, wait);
  } catch (error) {
    const failure = `no restore point was taken: ${messageOf(error)}`;
    if (!isOptional) throw new Error(`nothing was changed, because ${failure}. ${skipAdvice}`);
    warn(`the data has no way back, because ${failure}`);
    return undefined;
  }
  if (!isCopying(point)) return point;
  warn(
    `the restore point is still being copied after ${timeoutMs / 1000} s. It keeps the data from before this deployment, ` +
      'but is lost if its node or disk fails first. With `x-shoal: {restore_point: required}`, the deployment waits',
  );
  await askToGoOn('Deploy before the restore point is complete?', flags).catch(async (error: unknown) => {
    // The next attempt's point would have to wait for this one.
    await abandonPoint(planned, point.name);
    throw error;
  });
  return point;
}

/** Waits for the earlier points that are being copied from claims that are to grow, since those can't grow until then. */
export async function awaitEarlierCopies(
  scope: PointScope,
  growing: readonly string[],
  { timeout }: DeployFlags,
): Promise<void> {
  if (growing.length === 0) return;
  const deadlineMs = computer().nowMs() + timeout;
  let isAnnounced = false;
  await until<true>({ pollMs: volumeTaskLimits.pollMs }, async () => {
    const { points } = await listPoints(scope);
    const point = points.find((each) => isCopying(each) && each.claims.some((claim) => growing.includes(claim)));
    if (point === undefined) return true;
    const cause = `${growing.join(', ')} can't grow until the restore point ${point.name} is copied`;
    if (computer().nowMs() > deadlineMs) throw new Error(`nothing was changed, because ${cause}; try again later`);
    if (!isAnnounced) computer().console.error(`Waiting, because ${cause}.`);
    isAnnounced = true;
    return undefined;
  });
}

async function askToGoOn(question: string, { yes }: DeployFlags): Promise<void> {
  if (yes === true || !computer().process.stdin.isTTY) return;
  if (!(await confirmed(question))) throw new Error('nothing was changed');
}

/** Tells the user if the restore point's upload, which runs during the rollout, has failed or is unfinished. */
export async function reportUpload(scope: PointScope, name: string | undefined): Promise<void> {
  if (name === undefined) return;
  const point = (await listPoints(scope)).points.find((each) => each.name === name);
  if (point?.phase === 'failed')
    warn(`the restore point could not be stored, so the data has no way back: ${point.message}`);
  if (point === undefined || !isPending(point)) return;
  const steps = isCopying(point) ? 'copied and uploaded' : 'uploaded';
  computer().console.error(`The restore point is still being ${steps}, and counts once that is done.`);
}

/**
 * Cleans up after an interrupted `--rollback --data`, which would otherwise keep pods from mounting the claims, or
 * switch the claims' volumes during this deployment.
 */
export async function settleDataRollback(scope: PointScope, { operation }: Releases): Promise<void> {
  if (operation?.kind !== 'dataRollback') return;
  if (hasSwitched(operation)) return endRestore(scope, 'open');
  await endRestore(scope, 'cancel');
  if ((await listPoints(scope)).restore?.phase === 'switched')
    throw new Error(
      'an interrupted rollback has already switched the volumes; finish it with `shoal deploy --rollback --data`',
    );
}

/** Says how to go on after a failure. */
export async function adviceAfterFailure(
  scope: PointScope,
  all: Releases,
  { projectName }: DeployFlags,
): Promise<string> {
  const hasPoints = all.operation !== undefined && all.releases.some(({ points }) => points.length > 0);
  const points = hasPoints ? (await listPoints(scope)).points : [];
  const usable = points.filter(({ phase }) => phase !== 'failed').map(({ name }) => name);
  const text = wayBackText(all, usable);
  // Without the flag, the advised command would roll back the folder's usual project instead.
  const needsName = projectName !== undefined && all.operation !== undefined && all.current !== undefined;
  return needsName ? `${text} Pass -p ${projectName} again.` : text;
}
