// Works out the five things that a project's page opens with.

import { backupLimits } from '../../../../cluster/limits/backup.ts';
import { outcomeWord } from '../../../../cluster/objects/records/backups/backup-record.ts';
import { durationText } from '../../../../cluster/objects/values/amounts.ts';
import type { BackupStatus } from '../../../../cluster/protocol/backups.ts';
import type { ProjectDetails, ReleaseView, ScheduleView } from '../../../../cluster/protocol/dashboard.ts';
import { capitalize, clockTime, plural } from './format.ts';
import { asKnown, isAiling } from './health.ts';
import { headlineOf } from './problems.ts';
import { isHealthyClaim } from './projects.ts';
import type { ShownProject } from './projects.ts';
import type { Marked, Tone, View } from './view.ts';

export interface Finding extends Marked {
  readonly detail: string;
}

export const releaseTones: Record<ReleaseView['status'], Tone> = {
  current: 'good',
  replaced: 'idle',
  'rolled back': 'idle',
  failed: 'bad',
  unfinished: 'warn',
  'rollback unfinished': 'warn',
  'rollback failed': 'bad',
};

/** A run that is this late is held back, as by a restore or a service that is down. */
const lateMs = 60_000;

const hidden: Finding = { status: 'Not shown', tone: 'idle', detail: 'Your roles don’t allow this.' };

export function summaryOf(project: ShownProject, details: ProjectDetails, view: View): Record<string, Finding> {
  const backups = view.cluster?.backups?.map((backup) => withClaimsOf(project.namespace, backup));
  const schedules = schedulesOf(details.schedules, view.nowMs);
  return {
    Health: healthOf(project),
    Release: releaseOf(details, view.nowMs),
    Schedules: { ...schedules, ...asKnown(schedules, view.isOutdated) },
    Backups: backups === undefined ? hidden : backupsOf(backups, project, details, view.nowMs),
    Variables: storedVariables(details),
  };
}

function healthOf({ status, tone, services, addresses, claims, problems }: ShownProject): Finding {
  const [first, ...others] = [
    ...addresses.filter(isAiling).map((each) => `${each.text}: ${each.status.toLowerCase()}`),
    ...services.filter(isAiling).map((each) => `${each.name}: ${each.status.toLowerCase()}`),
    ...claims
      .filter((each) => !isHealthyClaim(each))
      .map((each) => `volume ${each.name}: ${each.status.toLowerCase()}`),
  ];
  if (first !== undefined)
    return { status, tone, detail: others.length === 0 ? first : `${first}, and ${others.length} more` };
  if (problems[0] !== undefined) return { status, tone, detail: headlineOf(problems[0]) };
  const count = new Set(services.map(({ service }) => service)).size;
  return { status, tone, detail: `${plural(count, 'service')}, ${plural(claims.length, 'volume')}` };
}

function releaseOf({ releases, deployments }: ProjectDetails, nowMs: number): Finding {
  if (deployments === null) return hidden;
  const current = releases?.find(({ status }) => status === 'current');
  // A failed release that was rolled back is history, unless a rollback leads to the current one.
  const isUnsettled = current === undefined || current.isRollbackTarget;
  const pending = releases?.find(
    ({ status }) => status.startsWith('rollback') || (isUnsettled && ['failed', 'unfinished'].includes(status)),
  );
  if (pending !== undefined) {
    const detail = current === undefined ? '' : `The last that worked is ${current.number}.`;
    return { status: `${pending.number}: ${pending.status}`, tone: releaseTones[pending.status], detail };
  }
  if (current === undefined)
    return { status: deployments.length === 0 ? 'None' : 'Not numbered', tone: 'idle', detail: '' };
  return { status: `Release ${current.number}`, tone: 'good', detail: originOf(current, releases ?? [], nowMs) };
}

/** When a release became the current one. Its user made its first deployment, and not a rollback to it. */
function originOf(current: ReleaseView, releases: readonly ReleaseView[], nowMs: number): string {
  const sinceMs = current.currentAtMs ?? current.atMs;
  const isReturn = releases.some(({ number, atMs }) => number > current.number && (atMs ?? 0) <= (sinceMs ?? -1));
  const parts = [
    sinceMs !== null && `${isReturn ? 'rolled back to it ' : ''}${durationText(nowMs - sinceMs)} ago`,
    !isReturn && current.user !== undefined && `by ${current.user}`,
    current.commit !== undefined && `commit ${current.commit.slice(0, 8)}`,
  ];
  return parts.filter(Boolean).join(', ');
}

function schedulesOf(schedules: readonly ScheduleView[] | null | undefined, nowMs: number): Finding {
  if (!schedules) return hidden;
  if (schedules.length === 0) return { status: 'None', tone: 'idle', detail: '' };
  const share = (some: readonly ScheduleView[], word: string, tone: Tone): Finding => ({
    status: `${some.length} of ${schedules.length} ${word}`,
    tone,
    detail: `${some[0]?.name}${some.length > 1 ? ` and ${some.length - 1} more` : ''}`,
  });
  const active = schedules.filter(({ isSuspended }) => !isSuspended);
  const failing = active.filter(({ last }) => last?.outcome === 'failed' || last?.outcome === 'stuck');
  if (failing.length > 0) return share(failing, 'failing', 'bad');
  const suspended = schedules.filter(({ isSuspended }) => isSuspended);
  if (suspended.length > 0) return share(suspended, 'suspended', 'warn');
  const late = schedules.filter(
    ({ nextAtMs, last }) => last?.outcome !== 'running' && (nextAtMs ?? Infinity) < nowMs - lateMs,
  );
  if (late.length > 0) return share(late, 'waiting', 'warn');
  const nextMs = Math.min(...schedules.map(({ nextAtMs }) => nextAtMs ?? Infinity));
  const detail = nextMs === Infinity ? '' : `Next run: ${nextRunText(nextMs, nowMs)}`;
  return { status: `${schedules.length} active`, tone: 'good', detail };
}

export const nextRunText = (atMs: number, nowMs: number): string => (atMs <= nowMs ? 'due' : clockTime(atMs, nowMs));

function backupsOf(
  backups: readonly BackupStatus[],
  { claims }: ShownProject,
  details: ProjectDetails,
  nowMs: number,
): Finding {
  const backup = backups.find(({ owner }) => owner === null) ?? backups[0];
  if (backup === undefined)
    return { status: 'None', tone: claims.length > 0 ? 'warn' : 'idle', detail: 'See `shoal backup schedule`.' };
  const { last, completeAtMs, nextAtMs, isPaused } = backup;
  const lastGood = completeAtMs === null ? 'None is complete.' : `Last good: ${durationText(nowMs - completeAtMs)} ago`;
  if (isPaused === true) return { status: 'Paused', tone: 'warn', detail: lastGood };
  if (nowMs >= (nextAtMs ?? Infinity) + backupLimits.overdueMs)
    return { status: 'Overdue', tone: 'warn', detail: lastGood };
  if (last === null) return { status: 'None yet', tone: 'idle', detail: 'The first is scheduled.' };
  const word = outcomeWord(last);
  if (word !== 'complete') return { status: capitalize(word), tone: backupTones[word], detail: lastGood };
  if (details.isNewerThanBackup)
    return { status: 'None yet', tone: 'warn', detail: 'The project is newer than the last backup.' };
  const age = `${durationText(nowMs - last.startedAtMs)} ago`;
  const newer = details.newerClaims?.length ?? 0;
  if (newer > 0)
    return { status: 'Not yet complete', tone: 'warn', detail: `${age}, before ${plural(newer, 'volume')} existed` };
  const excluded = details.excludedClaims?.length ?? 0;
  if (excluded === 0) return { status: 'Complete', tone: 'good', detail: age };
  const detail = `${age}, without ${plural(excluded, 'volume')}`;
  return excluded < claims.length
    ? { status: 'Complete', tone: 'good', detail }
    : { status: 'Without data', tone: 'idle', detail };
}

export const backupTones: Record<ReturnType<typeof outcomeWord>, Tone> = {
  complete: 'good',
  partial: 'warn',
  incomplete: 'bad',
  failed: 'bad',
};

function storedVariables({ variables }: ProjectDetails): Finding {
  if (variables === undefined || variables === null) return hidden;
  return { status: variables === 0 ? 'None stored' : `${variables} stored`, tone: 'idle', detail: '' };
}

/**
 * Filters the backup's list of skipped claims to this namespace, so that another project's skipped claims don't make
 * this project's backup look partial.
 */
export function withClaimsOf(namespace: string, backup: BackupStatus): BackupStatus {
  if (backup.last === null) return backup;
  const { skipped = [], ...last } = backup.last;
  const own = skipped.filter(({ claim }) => claim.startsWith(`${namespace}/`));
  return { ...backup, last: own.length === 0 ? last : { ...last, skipped: own } };
}
