// The client side of taking and restoring a namespace's restore points. The cluster does the work, so the client needs
// no backup key.

import { volumeTaskLimits } from '../../../cluster/limits/volume-tasks.ts';
import { isCopying, isPending, timeOfPoint } from '../../../cluster/objects/records/backups/restore-points.ts';
import type { SetAside } from '../../../cluster/objects/records/backups/restore-points.ts';
import { awaitedPodText } from '../../../cluster/objects/records/backups/volume-task.ts';
import { mebibytes } from '../../../cluster/objects/values/amounts.ts';
import { goDuration } from '../../../cluster/objects/values/time.ts';
import { pointsPath } from '../../../cluster/protocol/restore-points.ts';
import type { PointList, PointRequest, PointRestore, PointSummary } from '../../../cluster/protocol/restore-points.ts';
import { ApiError } from '../../../sdk/client.ts';
import type { Client } from '../../../sdk/client.ts';
import { computer } from '../../client/computer.ts';
import { until } from '../../client/waiting.ts';
import { stampOf } from './directory.ts';
import { progressPrinter } from '../../client/progress-lines.ts';

export interface PointScope {
  readonly client: Pick<Client, 'request'>;
  readonly namespace: string;
  /** Runs at each poll of a long step, and ends the wait by rejecting. */
  readonly whileWaiting?: () => Promise<void>;
}

/**
 * How many failed downloads the client tolerates during a restore: enough to ride out the loss of a host. The
 * downloading node itself retries forever.
 */
const downloadAttemptsMax = 3;
/** A restore may be an emergency, so it waits no longer than this for a backup. */
const otherCopiesMsMax = 10 * 60_000;

export async function listPoints(scope: PointScope): Promise<PointList> {
  return send<PointList>(scope, 'GET', '').catch((error: unknown) => {
    if (!(error instanceof ApiError) || error.code !== 403) throw error;
    return { points: [], restore: null, obstacle: "restore points need rights to the project's claims" };
  });
}

export interface PointWait {
  /** Waits for the upload too. */
  readonly needsUpload?: boolean;
  /** At the timeout, returns a point whose instant is fixed. */
  readonly acceptsCopying?: boolean;
  /** Returns such a point at once. */
  readonly needsOnlyInstant?: boolean;
  /** The time for which a local volume is copied while its pods run doesn't count, up to this total. */
  readonly totalMsMax?: number;
  /** No wait makes it give up before `totalMsMax`. */
  readonly isPatient?: boolean;
}

/** Takes a restore point, and resolves once it has a full copy of each claim. At the timeout it gives the point up. */
export async function takePoint(
  scope: PointScope,
  request: Omit<PointRequest, 'name'>,
  timeoutMs: number,
  {
    needsUpload = false,
    acceptsCopying = false,
    needsOnlyInstant = false,
    totalMsMax = timeoutMs,
    isPatient = false,
  }: PointWait = {},
): Promise<PointSummary> {
  const name = `${stampOf(computer().wallMs())}-${computer().randomUUID().slice(0, 4)}`;
  const startMs = computer().nowMs();
  let polledAtMs = startMs;
  let allowedMs = timeoutMs;
  function isReady(point: PointSummary): boolean {
    // A copy that stays on its node is stored in a moment.
    const awaitsStorage = needsUpload || (point.onNodes !== undefined && !needsOnlyInstant);
    return awaitsStorage ? !isPending(point) : point.phase !== 'taking';
  }
  await send(scope, 'POST', '/take', { ...request, name });
  try {
    return await watchPoint(scope, name, (point, { precopying = [] }) => {
      if (isReady(point) || (needsOnlyInstant && isCopying(point))) return true;
      const nowMs = computer().nowMs();
      if (point.parts.some(({ task }) => precopying.includes(task)))
        allowedMs = Math.max(allowedMs, Math.min(totalMsMax, allowedMs + nowMs - polledAtMs));
      polledAtMs = nowMs;
      if (nowMs - startMs <= allowedMs) return false;
      if (acceptsCopying && isCopying(point)) return true;
      const limitMs = isPatient ? Math.max(allowedMs, totalMsMax) : allowedMs;
      if (nowMs - startMs <= limitMs) return false;
      throw new Error(`it took more than ${goDuration(Math.round(limitMs))}`);
    });
  } catch (error) {
    await abandonPoint(scope, name);
    throw error;
  }
}

/**
 * Has the local volumes copied while their pods run, so that the next point needs only what has changed since. Call it
 * before a restore switches. It also waits for the snapshots of other backups and points, because the next point would
 * queue behind them. Returns why the copies aren't ready, or null. The point then copies what they lack.
 */
export async function preparePoint(
  scope: PointScope,
  claims: readonly string[],
  timeoutMs = Infinity,
): Promise<string | null> {
  let deadlineMs = computer().nowMs() + timeoutMs;
  try {
    await send(scope, 'POST', '/prepare', { claims });
  } catch (error) {
    if (error instanceof ApiError) return error.message;
    throw error;
  }
  function waitUntil(isReady: (list: PointList) => boolean): Promise<'ready' | 'late'> {
    return watch(scope, (list) => {
      if (isReady(list)) return 'ready';
      return computer().nowMs() > deadlineMs ? 'late' : undefined;
    });
  }
  if ((await waitUntil(({ isPreparing }) => isPreparing !== true)) === 'late')
    return `it took more than ${goDuration(timeoutMs)}`;
  if (isQuiet(await listPoints(scope))) return null;
  computer().console.log('Waiting until a backup or an earlier restore point has copied the volumes.');
  deadlineMs = Math.min(deadlineMs, computer().nowMs() + otherCopiesMsMax);
  if ((await waitUntil(isQuiet)) === 'ready') return null;
  return 'another copy is still running, so only the replaced volumes may keep that data';
}

const isQuiet = ({ backingUp = [], points }: PointList): boolean =>
  backingUp.length === 0 && points.every(({ phase }) => phase !== 'taking');

/** Gives the point up, unless it has its full copies by now. */
export async function abandonPoint(scope: PointScope, name: string): Promise<void> {
  await send(scope, 'POST', '/abandon', { name });
}

/** Waits until the restore point satisfies `isReady`. Rejects if taking the restore point fails. */
export function watchPoint(
  scope: PointScope,
  name: string,
  isReady: (point: PointSummary, list: PointList) => boolean,
): Promise<PointSummary> {
  return watch(scope, (list) => {
    const point = list.points.find((each) => each.name === name);
    if (point === undefined) throw new Error(`the restore point ${name} is gone`);
    if (point.phase === 'failed') throw new Error(point.message);
    return isReady(point, list) ? point : undefined;
  });
}

export interface SwitchSteps {
  print(line: string): void;
  /** A long step after the fill, during which the pods still run. */
  prepare?(): Promise<void>;
  /**
   * Called once the new volumes are filled, while the claims still use their old volumes. Returns the restore point
   * that it has taken of those. Unless that point gets stored, the cluster sets the old volumes aside.
   */
  beforeSwitch(): Promise<string | undefined>;
  /** Restores only these claims. */
  readonly claims?: readonly string[] | undefined;
}

/**
 * Switches the claims to volumes with the restore point's data, or resumes an interrupted switch. Pods can't mount the
 * claims until `endRestore` is called.
 */
export async function switchToPoint(
  scope: PointScope,
  name: string,
  { print, prepare, beforeSwitch, claims }: SwitchSteps,
): Promise<void> {
  let shown = '';
  async function reach(...phases: readonly PointRestore['phase'][]): Promise<PointRestore['phase']> {
    const last = await watch(scope, ({ restore }) => {
      if (restore?.point !== name) throw new Error('another command has ended this restore');
      const { phase, message, attempts } = restore;
      if (phases.includes(phase) || phase === 'failed') return restore;
      if (message !== '' && attempts > downloadAttemptsMax) return restore;
      const retry = message && `A download failed, and is tried again: ${message}`;
      const news = restore.awaitedPod === undefined ? retry : awaitedPodText(restore.awaitedPod);
      if (news !== '' && news !== shown) print(news);
      shown = news;
      return undefined;
    });
    if (phases.includes(last.phase)) return last.phase;
    await endRestore(scope, 'cancel');
    const advice = last.lacksRoom === true ? await roomAdvice(scope, name) : '';
    throw new Error(`the restore failed, and the volumes keep their present data: ${last.message}${advice}`);
  }

  if (claims === undefined) await send(scope, 'POST', '/restore', { name });
  else await send(scope, 'POST', '/restore-only', { name, claims });
  print('Filling new volumes. If you interrupt this command, run it again to finish.');
  const isFilled = (await reach('filled', 'switching', 'switched')) === 'filled';
  if (isFilled && prepare !== undefined) {
    await prepare();
    // A Job may have started meanwhile, or the node of a new volume may have been lost.
    await reach('filled', 'switching', 'switched');
  }
  await send(scope, 'POST', '/switch', isFilled ? { undoPoint: (await beforeSwitch()) ?? null } : {});
  await reach('switched');
  print('The volumes have switched.');
}

async function roomAdvice(scope: PointScope, name: string): Promise<string> {
  const point = (await listPoints(scope)).points.find((each) => each.name === name);
  const advice = '.\nFree some space, and run this again.';
  if (point === undefined || point.parts.length < 2) return advice;
  const sizes = point.parts.map(({ claim, snapshot }) => `${claim} (${mebibytes(snapshot?.bytes ?? 0)})`);
  return (
    `${advice} Or restore only some of ${sizes.join(', ')} with ` +
    `\`shoal restore --namespace ${scope.namespace} --before ${timeOfPoint(point)} --only VOLUME\`.`
  );
}

/**
 * Keeps the stored restore point `point`, and the volumes that the restore under way replaces, until they are
 * dismissed. Call it before the switch. Rejects if earlier data is still set aside.
 */
export async function setAside(scope: PointScope, data: Pick<SetAside, 'point' | 'message'>): Promise<void> {
  await send(scope, 'POST', '/set-aside', data);
}

/** Dismisses what `setAside` has kept, and those of the `volumesSetAside` that `volumes` names. */
export async function dismissSetAside(scope: PointScope, volumes: readonly string[] = []): Promise<void> {
  await send(scope, 'POST', '/dismiss', { volumes });
}

/**
 * Ends a restore. `open` lets pods use the claims after the switch, and `cancel` abandons a restore before the switch.
 */
export async function endRestore(scope: PointScope, how: 'open' | 'cancel'): Promise<void> {
  await send(scope, 'POST', `/${how}`, {});
}

function watch<T>(scope: PointScope, pick: (found: PointList) => T | undefined): Promise<T> {
  const printProgress = progressPrinter();
  return until<T>({ pollMs: volumeTaskLimits.pollMs }, async () => {
    const found = await send<PointList>(scope, 'GET', '');
    printProgress(found.transfers);
    await scope.whileWaiting?.();
    return pick(found);
  });
}

const send = <T>(
  { client, namespace }: PointScope,
  method: 'GET' | 'POST',
  action: string,
  body?: object,
): Promise<T> => client.request<T>(method, `${pointsPath}/${namespace}${action}`, body);
