// When the next drill is due, how the last one went, and the problems and metrics that follow from that.

import { backupLimits } from '../../../../cluster/limits/backup.ts';
import { drillLimits } from '../../../../cluster/limits/drills.ts';
import type { Family } from '../../../../cluster/metrics.ts';
import { backupRecordKey } from '../../../../cluster/objects/records/backups/backup-record.ts';
import type { BackupRecord } from '../../../../cluster/objects/records/backups/backup-record.ts';
import { drillOutcome, drillRecordKey } from '../../../../cluster/objects/records/backups/drill-record.ts';
import type { DrillPart, DrillRecord } from '../../../../cluster/objects/records/backups/drill-record.ts';
import { isAhead, rfc3339 } from '../../../../cluster/objects/values/time.ts';
import type { KubeObject } from '../../../../cluster/objects/types.ts';
import type { DrillStatus } from '../../../../cluster/protocol/drills.ts';
import { plannedClaims } from '../../../../cluster/state/backups/backup-claims.ts';
import { reachableNodes } from '../../../../cluster/state/images/images.ts';
import { get } from '../../../../cluster/state/query.ts';
import type { State } from '../../../../cluster/state/state.ts';
import type { Problem } from '../../../peer/status.ts';

export type Drills = Omit<DrillRecord, keyof KubeObject>;

/**
 * The drills of the present repository. Null if there is nothing to drill. Results for an earlier repository say
 * nothing about the present one.
 */
export function drillsOf(state: State): Drills | null {
  const repository = get<BackupRecord>(state, backupRecordKey(null))?.schedule?.repository;
  if (!repository) return null;
  const record = get<DrillRecord>(state, drillRecordKey);
  if (record?.repository === repository.id) return record;
  const intervalMs = record === null ? drillLimits.intervalMsDefault : record.intervalMs;
  return { intervalMs, isRequested: false, run: null, repository: repository.id, last: null, restoredAtMs: {} };
}

/** Infinity if none is planned. */
function dueAtMs(state: State, { intervalMs, isRequested, last }: Drills, nowMs: number): number {
  if (isRequested) return nowMs;
  const backups = get<BackupRecord>(state, backupRecordKey(null));
  const hasBackup = backups !== null && (backups.completeAtMs !== null || backups.last?.outcome === 'incomplete');
  if (intervalMs === null || !hasBackup) return Infinity;
  if (last === null)
    return Date.parse(backups.metadata.creationTimestamp) + Math.min(intervalMs, drillLimits.firstAfterMs);
  // A drill from the future ran under a wrong clock, and must not postpone the next one.
  if (isAhead(last.finishedAtMs, nowMs)) return nowMs;
  return last.finishedAtMs + (drillOutcome(last) === 'passed' ? intervalMs : Math.min(intervalMs, drillLimits.retryMs));
}

/** `node` must not be running a drill: a run that names it has been lost with its last process. */
export function mayStartDrill(state: State, node: string, nowMs: number): boolean {
  const drills = drillsOf(state);
  if (drills === null) return false;
  const { run, last } = drills;
  const dueMs = run === null ? dueAtMs(state, drills, nowMs) : nowMs;
  if (nowMs < dueMs) return false;
  const members = reachableNodes(state);
  if (!members.has(node)) return false;
  if (run !== null) return run.node === node || !members.has(run.node);
  // Another member may have the room or the engine that this one lacked.
  const givesWay = last?.node === node && drillOutcome(last) !== 'passed' && members.size > 1;
  return drills.isRequested || nowMs >= dueMs + (givesWay ? backupLimits.handOverMs : 0);
}

export function drillStatus(state: State, nowMs: number): DrillStatus | null {
  const drills = drillsOf(state);
  if (drills === null) return null;
  const { intervalMs, isRequested, run, last, restoredAtMs } = drills;
  const nextAtMs = dueAtMs(state, drills, nowMs);
  return {
    intervalMs,
    isRequested,
    running: run && { node: run.node, startedAtMs: run.startedAtMs },
    nextAtMs: run === null && Number.isFinite(nextAtMs) ? nextAtMs : null,
    last,
    claims: plannedClaims(state)
      .filter(({ fate }) => fate === 'saved')
      .map(({ claim }) => ({ claim, restoredAtMs: restoredAtMs[claim] ?? null })),
  };
}

export function drillProblems({ last, running, nextAtMs }: DrillStatus, nowMs: number): Problem[] {
  const problems: Problem[] = [];
  const add = (reason: Problem['reason'], message: string): number =>
    problems.push({ reason, subject: 'backup', message });
  if (last !== null) {
    const drill = `The drill of ${rfc3339(last.startedAtMs)} on ${last.node}`;
    const again = 'Fix the cause, then run `shoal backup drill`.';
    const failed = last.failure || listed(last.parts.filter(({ outcome }) => outcome === 'failed'));
    const leftOut = listed(last.parts.filter(({ outcome }) => outcome === 'untried' || outcome === 'unchecked'));
    const backup = last.backup === '' ? 'a backup' : `backup ${last.backup}`;
    if (failed !== '')
      add('DrillFailed', `${drill} could not restore ${backup}: ${failed.replace(/\.$/, '')}. ${again}`);
    if (leftOut !== '') add('DrillIncomplete', `${drill} did not check all of ${backup}: ${leftOut}. ${again}`);
  }
  if (running !== null && nowMs > running.startedAtMs + drillLimits.overdueMs)
    add(
      'DrillOverdue',
      `${running.node} has been running a drill since ${rfc3339(running.startedAtMs)}. Check its log.`,
    );
  if (nextAtMs !== null && nowMs > nextAtMs + drillLimits.overdueMs)
    add(
      'DrillOverdue',
      `The drill of ${rfc3339(nextAtMs)} is overdue: no member has begun it. Check the members' logs.`,
    );
  return problems;
}

function listed(parts: readonly DrillPart[]): string {
  const named = parts.slice(0, drillLimits.namedMax).map(({ name, message }) => `${name} (${message})`);
  return named.join(', ') + (parts.length > named.length ? ` and ${parts.length - named.length} more` : '');
}

export function drillMetrics(state: State, nowMs: number): Family[] {
  const status = drillStatus(state, nowMs);
  if (status === null) return [];
  const samples = status.claims.map(({ claim, restoredAtMs }) => {
    const [namespace = '', persistentvolumeclaim = ''] = claim.split('/');
    return { labels: { namespace, persistentvolumeclaim }, value: Math.floor((restoredAtMs ?? 0) / 1000) };
  });
  return [
    {
      name: 'shoal_backup_claim_restored_timestamp_seconds',
      type: 'gauge',
      help: 'When a drill last restored the claim from a backup; 0 if never.',
      samples,
    },
    {
      name: 'shoal_backup_drill_failing',
      type: 'gauge',
      help: '1 if the last drill failed or left something out, or if a drill is overdue.',
      samples: [{ labels: {}, value: Number(drillProblems(status, nowMs).length > 0) }],
    },
  ];
}
