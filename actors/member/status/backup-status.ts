// The scheduled backups and their problems, as `shoal status` and the dashboard show them.

import { backupLimits } from '../../../cluster/limits/backup.ts';
import { backupRecords } from '../../../cluster/objects/backup-record.ts';
import type { BackupRecord } from '../../../cluster/objects/backup-record.ts';
import { rfc3339 } from '../../../cluster/objects/time.ts';
import { withoutCredentials } from '../../../cluster/objects/volume-task.ts';
import type { BackupStatus } from '../../../cluster/protocol/backups.ts';
import { list } from '../../../cluster/state/query.ts';
import type { State } from '../../../cluster/state/state.ts';
import type { Problem } from '../../peer/status.ts';
import { dueAtMs, timeAfter } from './backup-times.ts';
import { nodeOf } from './member-nodes.ts';

export function backupStatuses(state: State, nowMs: number): BackupStatus[] {
  return list<BackupRecord>(state, backupRecords)
    .filter(({ owner, schedule }) => (owner === null ? schedule !== null : nodeOf(state, owner) !== null))
    .map((record) => statusOf(record, nowMs));
}

function statusOf(record: BackupRecord, nowMs: number): BackupStatus {
  const { owner, schedule, run, last, completeAtMs } = record;
  const results = { owner, last, completeAtMs, running: run && { node: run.node, startedAtMs: run.startedAtMs } };
  if (schedule === null) return { ...results, schedule, nextAtMs: null };
  const { times, timeZone, keep, directory, repository } = schedule;
  const nextAtMs = run === null ? dueAtMs(record, schedule, nowMs) : timeAfter(schedule, run.startedAtMs);
  return {
    ...results,
    schedule: { times, timeZone, keep, directory, repository: repository && withoutCredentials(repository.location) },
    nextAtMs: Number.isFinite(nextAtMs) ? nextAtMs : null,
  };
}

export function backupProblems(statuses: readonly BackupStatus[], nowMs: number): Problem[] {
  return statuses.flatMap((status) => [...ofResult(status), ...ofDelay(status, nowMs)]);
}

const subjectOf = (owner: string | null): string => (owner === null ? 'backup' : `backup/${owner}`);

function ofResult({ owner, last, completeAtMs }: BackupStatus): Problem[] {
  if (last === null || (last.outcome === 'complete' && last.message === '')) return [];
  const problem = { reason: 'BackupFailed', subject: subjectOf(owner) } as const;
  const backup = `The backup of ${rfc3339(last.startedAtMs)} on ${last.node}`;
  const cause = last.message.replace(/\.$/, '');
  if (last.outcome === 'complete')
    return [{ ...problem, message: `${backup} is complete, but old backups were not removed: ${cause}.` }];
  const message = [
    `${backup} ${last.outcome === 'failed' ? 'failed' : 'is incomplete'}: ${cause}.`,
    completeAtMs === null ? 'There is no complete backup.' : `The last complete one is of ${rfc3339(completeAtMs)}.`,
    ...(owner === null ? ['Fix the cause, then run `shoal backup schedule --now`.'] : []),
  ];
  return [{ ...problem, message: message.join(' ') }];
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
