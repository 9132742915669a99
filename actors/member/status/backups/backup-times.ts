// When the cluster's next backup is due, and which member may take it.

import { cronZone, parseCrontab } from '../../../../cluster/api/resources/shared/cron.ts';
import { backupLimits } from '../../../../cluster/limits/backup.ts';
import type { BackupRecord, BackupSchedule } from '../../../../cluster/objects/records/backups/backup-record.ts';
import { isAhead } from '../../../../cluster/objects/values/time.ts';
import { reachableNodes } from '../../../../cluster/state/images/images.ts';
import type { State } from '../../../../cluster/state/state.ts';
import { backoffMs } from '../../../core/backoff.ts';
import { localTimeAfter } from '../../../leader/controllers/cronjob/local-times.ts';
import { resources } from '../../../../cluster/objects/objects.ts';
import { isInMaintenance, maintenanceMsMax } from '../../../../cluster/objects/records/applications/outages.ts';
import type { Node } from '../../../../cluster/objects/types.ts';
import { list } from '../../../../cluster/state/query.ts';

/** `node` must not be taking a backup: a run that names it has been lost with its last process. */
export function mayStartBackup(state: State, record: BackupRecord, node: string, nowMs: number): boolean {
  const { schedule, run, last, failuresInRow } = record;
  if (schedule === null) return false;
  const members = reachableNodes(state);
  if (!members.has(node) || (run !== null && run.node !== node && members.has(run.node))) return false;
  // What has failed on this member may work on another.
  const handicapMs = failuresInRow > 0 && last?.node === node && members.size > 1 ? backupLimits.handOverMs : 0;
  const lateMs = nowMs - dueAtMs(record, schedule, nowMs) - handicapMs;
  if (lateMs < 0) return false;
  // A reboot would leave the backup incomplete, so a regular one waits a while.
  const mayWait = record.requestedAtMs === null && lateMs < maintenanceMsMax;
  return !mayWait || !list<Node>(state, resources.nodes).some((each) => isInMaintenance(each, nowMs));
}

/**
 * If a run is on record, this is when another may replace it, should its member be lost. Only the first loss in a row
 * is made up for at once, so that a backup that kills its peer can't kill one after the other.
 */
export function dueAtMs(record: BackupRecord, schedule: BackupSchedule, nowMs: number): number {
  const { run, last, failuresInRow, requestedAtMs } = record;
  const startedAtMs = (run ?? last)?.startedAtMs ?? nowMs;
  if (requestedAtMs !== null) return isAhead(requestedAtMs, nowMs) ? 0 : requestedAtMs;
  // A backup from the future was taken under a wrong clock, and must not postpone the next one.
  if (isAhead(startedAtMs, nowMs)) return 0;
  if (run !== null && failuresInRow === 0) return startedAtMs;
  const regularMs = timeAfter(schedule, startedAtMs);
  if (failuresInRow === 0) return regularMs;
  const pauseMs = backoffMs(failuresInRow, backupLimits.retryMsMin, backupLimits.retryMsMax);
  return Math.min(regularMs, (run?.startedAtMs ?? last?.finishedAtMs ?? 0) + pauseMs);
}

/** Infinity if the schedule names no later time. */
export function timeAfter({ times, timeZone }: Pick<BackupSchedule, 'times' | 'timeZone'>, ms: number): number {
  const zone = cronZone(timeZone);
  return (zone && localTimeAfter(parseCrontab(times), zone, ms)) ?? Infinity;
}
