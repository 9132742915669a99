// The scheduled backups and their problems, as `shoal status` and the dashboard show them.

import { periodsOf } from '../../../../cluster/backup/retention.ts';
import { backupLimits } from '../../../../cluster/limits/backup.ts';
import { backupRecords, noRepository, unsavedText } from '../../../../cluster/objects/records/backups/backup-record.ts';
import type { BackupRecord, BackupResult } from '../../../../cluster/objects/records/backups/backup-record.ts';
import { claimKey } from '../../../../cluster/objects/kinds/storage.ts';
import type { PersistentVolumeClaim } from '../../../../cluster/objects/kinds/storage.ts';
import { rfc3339 } from '../../../../cluster/objects/values/time.ts';
import { withoutCredentials } from '../../../../cluster/objects/records/backups/volume-task.ts';
import type { BackupStatus } from '../../../../cluster/protocol/backups.ts';
import { backupAnnotation, fateOf } from '../../../../cluster/state/backups/backup-claims.ts';
import { unsavedFolders } from '../../../../cluster/state/backups/unsaved-data.ts';
import { get, list } from '../../../../cluster/state/query.ts';
import type { State } from '../../../../cluster/state/state.ts';
import type { Problem } from '../../../peer/status.ts';
import { dueAtMs, timeAfter } from './backup-times.ts';
import { drillProblems, drillStatus } from './drill-status.ts';
import { nodeOf } from '../nodes/member-nodes.ts';

export function backupStatuses(state: State, nowMs: number): BackupStatus[] {
  const drills = drillStatus(state, nowMs);
  return list<BackupRecord>(state, backupRecords)
    .filter(({ owner, schedule, paused }) =>
      owner === null ? Boolean(schedule ?? paused) : nodeOf(state, owner) !== null,
    )
    .map((record) => statusOf({ ...record, last: record.last && asOfNow(state, record.last) }, nowMs))
    .map((status) => (status.owner === null && drills !== null ? { ...status, drills } : status));
}

function asOfNow(state: State, last: BackupResult): BackupResult {
  return { ...withoutExcluded(state, last), ...(unsavedFolders(state).length > 0 && { lacksFolders: true }) };
}

/** A skipped claim stops counting as soon as it is excluded or deleted. */
function withoutExcluded(state: State, { skipped = [], ...result }: BackupResult): BackupResult {
  const left = skipped.filter(({ claim }) => {
    const [namespace, name = ''] = claim.split('/');
    const found = get<PersistentVolumeClaim>(state, claimKey(namespace, name));
    return found !== null && fateOf(state, found).fate !== 'excluded';
  });
  return left.length === 0 ? result : { ...result, skipped: left };
}

function statusOf(record: BackupRecord, nowMs: number): BackupStatus {
  const { owner, paused, run, last, completeAtMs } = record;
  const schedule = record.schedule ?? paused ?? null;
  const results = { owner, last, completeAtMs, running: run && { node: run.node, startedAtMs: run.startedAtMs } };
  if (schedule === null) return { ...results, schedule, nextAtMs: null };
  const { times, timeZone, keep, directory, repository } = schedule;
  const nextAtMs = run === null ? dueAtMs(record, schedule, nowMs) : timeAfter(schedule, run.startedAtMs);
  return {
    ...results,
    schedule: {
      times,
      timeZone,
      keep,
      ...periodsOf(schedule),
      directory,
      repository: repository && withoutCredentials(repository.location),
    },
    nextAtMs: Number.isFinite(nextAtMs) ? nextAtMs : null,
    ...(paused && { nextAtMs: null, isPaused: true, canResume: paused.key !== '' }),
  };
}

export function backupProblems(statuses: readonly BackupStatus[], nowMs: number): Problem[] {
  return statuses.flatMap((status) => [
    ...ofPause(status),
    ...ofResult(status),
    ...ofHooks(status),
    ...ofSkipped(status),
    ...ofDelay(status, nowMs),
    ...(status.drills ? drillProblems(status.drills, nowMs) : []),
  ]);
}

const subjectOf = (owner: string | null): string => (owner === null ? 'backup' : `backup/${owner}`);

export const resumeAdvice = (canResume: boolean): string =>
  canResume
    ? 'run `shoal backup schedule --resume`'
    : 'run `shoal backup schedule` with --key-file, and --repository or --directory';

function ofPause({ isPaused, canResume = false }: BackupStatus): Problem[] {
  const message =
    'No backups are taken, because the schedule is paused since the restore. ' +
    `To take them again, ${resumeAdvice(canResume)}. If this cluster is only a test, run \`shoal backup schedule --off\`.`;
  return isPaused ? [{ reason: 'BackupPaused', subject: subjectOf(null), message }] : [];
}

function ofResult({ owner, last, completeAtMs }: BackupStatus): Problem[] {
  if (last === null || (last.outcome === 'complete' && last.message === '')) return [];
  const problem = { reason: 'BackupFailed', subject: subjectOf(owner) } as const;
  const backup = `The backup of ${rfc3339(last.startedAtMs)} on ${last.node}`;
  const cause = last.message.replace(/\.$/, '');
  if (last.outcome === 'complete')
    return [{ ...problem, message: `${backup} was taken, but old backups were not removed: ${cause}.` }];
  const message = [
    `${backup} ${last.outcome === 'failed' ? 'failed' : 'is incomplete'}: ${cause}.`,
    completeAtMs === null ? 'There is no complete backup.' : `The last complete one is of ${rfc3339(completeAtMs)}.`,
    ...(owner === null ? ['Fix the cause, then run `shoal backup schedule --now`.'] : []),
  ];
  return [{ ...problem, message: message.join(' ') }];
}

function ofHooks({ owner, last }: BackupStatus): Problem[] {
  if (!last?.hookWarning) return [];
  const message = `In the backup of ${rfc3339(last.startedAtMs)}, ${last.hookWarning}.`;
  return [{ reason: 'BackupHookFailed', subject: subjectOf(owner), message }];
}

function ofSkipped({ owner, last }: BackupStatus): Problem[] {
  const skipped = last?.skipped ?? [];
  if (skipped.length === 0) return [];
  const message = skipped.every(({ reason }) => reason === noRepository)
    ? `The last backup did not save ${skipped.map(({ claim }) => claim).join(', ')}, because ${noRepository}. ` +
      `Name one with ${owner === null ? '`shoal backup schedule --repository`' : '`--backup-repository`'}, or back a ` +
      `claim up by other means and exclude it with \`kubectl annotate pvc NAME ${backupAnnotation}=false\`.`
    : `The last backup did not save ${unsavedText(skipped)}. Ask for a claim with \`kubectl annotate pvc NAME ` +
      `${backupAnnotation}=true\`, or back it up by other means and exclude it with \`${backupAnnotation}=false\`.`;
  return [{ reason: 'ClaimsNotBackedUp', subject: subjectOf(owner), message }];
}

function ofDelay({ owner, running, nextAtMs }: BackupStatus, nowMs: number): Problem[] {
  if (nextAtMs === null || nowMs < nextAtMs + backupLimits.overdueMs) return [];
  const cause =
    running === null
      ? "no member has begun it. Check the members' logs."
      : `${running.node} is still taking that of ${rfc3339(running.startedAtMs)}. See \`shoal volume\`.`;
  return [
    {
      reason: 'BackupOverdue',
      subject: subjectOf(owner),
      message: `The backup of ${rfc3339(nextAtMs)} is overdue: ${cause}`,
    },
  ];
}
