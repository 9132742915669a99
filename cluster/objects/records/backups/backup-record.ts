// The cluster's backup schedule, and how the last scheduled backups went. No API path returns these records, because
// the schedule holds the key and the repository's credentials.

import { objectKey } from '../../../ids.ts';
import type { ObjectKey } from '../../../ids.ts';
import type { KubeObject } from '../../types.ts';
import type { Repository } from './volume-task.ts';
import { recordResource } from '../../record-kinds.ts';
import { newborn } from '../../objects.ts';
import type { Birth } from '../../objects.ts';
import type { ClaimMargins } from './backup-margins.ts';

export const backupRecords = recordResource('backups');

/** The record of the cluster's schedule, or of the one that a peer has from its flags. */
export const backupRecordName = (node: string | null): string => (node === null ? 'cluster' : `node-${node}`);
export const backupRecordKey = (node: string | null): ObjectKey => objectKey(backupRecords, '', backupRecordName(node));

/** Its uid marks the schedule's snapshots and files, so the record stays when the schedule is turned off. */
export interface BackupRecord extends KubeObject {
  /** The peer whose flags it is for; null for the cluster's. */
  readonly owner: string | null;
  readonly schedule: BackupSchedule | null;
  /** After a restore: the old cluster's schedule. Its key is empty if the restore lacked its secrets. */
  readonly paused?: BackupSchedule | null;
  /** The owner has accepted that there is no schedule. Setting one ends that, and so does `--off`. */
  readonly isDeclined?: boolean;
  /** Set if the next backup is not to wait for its time. */
  readonly requestedAtMs: number | null;
  /** The backup that a member is taking. Only its id may report a result. */
  readonly run: BackupRun | null;
  readonly last: BackupResult | null;
  /** When the last complete backup began. */
  readonly completeAtMs: number | null;
  readonly failuresInRow: number;
  readonly failuresTotal: number;
}

export const newBackupRecord = (owner: string | null, birth: Birth): BackupRecord => ({
  ...newborn({ apiVersion: 'shoal.dev/v1', kind: 'Backups', metadata: { name: backupRecordName(owner) } }, birth),
  owner,
  schedule: null,
  requestedAtMs: null,
  run: null,
  last: null,
  completeAtMs: null,
  failuresInRow: 0,
  failuresTotal: 0,
});

/**
 * How many hourly, daily and weekly backups to keep, besides the newest `keep`. Each period keeps its last complete
 * backup.
 */
export interface KeptPeriods {
  readonly keepHourly?: number;
  readonly keepDaily?: number;
  readonly keepWeekly?: number;
}

export interface BackupSchedule extends BackupDestination, KeptPeriods {
  /** As in a CronJob. */
  readonly times: string;
  readonly timeZone: string;
  readonly keep: number;
  readonly pauseMsMax: number;
}

export interface BackupDestination {
  /** In base64. */
  readonly key: string;
  readonly repository: Repository | null;
  /** For backup files, on whichever member takes the backup. */
  readonly directory: string | null;
}

export interface BackupRun {
  readonly id: string;
  readonly node: string;
  readonly startedAtMs: number;
}

export interface BackupOutcome {
  /** An incomplete backup has the state, but lacks a claim or an image. */
  readonly outcome: 'complete' | 'incomplete' | 'failed';
  /** What went wrong. After a complete backup, that can only be the removal of old ones. */
  readonly message: string;
  /** The claims that can't be saved. Users see such a backup as partial, but it is not tried again, and it is kept. */
  readonly skipped?: readonly UnsavedClaim[];
  /** Only in a status: workloads write to folders of nodes, which also makes a backup partial. */
  readonly lacksFolders?: boolean;
  /** Tells of optional hooks that failed, and of hooks that were not run. */
  readonly hookWarning?: string;
  /** The claims whose pause or room came near its limit. */
  readonly tight?: readonly ClaimMargins[];
}

export interface UnsavedClaim {
  /** As `namespace/name`. */
  readonly claim: string;
  readonly reason: string;
}

export const noRepository = 'the schedule has no repository';

export function outcomeWord({
  outcome,
  skipped = [],
  lacksFolders,
}: BackupOutcome): BackupOutcome['outcome'] | 'partial' {
  return outcome === 'complete' && (skipped.length > 0 || lacksFolders === true) ? 'partial' : outcome;
}

export const unsavedText = (claims: readonly UnsavedClaim[]): string =>
  claims.map(({ claim, reason }) => `${claim} (${reason})`).join(', ');

export interface BackupResult extends BackupOutcome, Omit<BackupRun, 'id'> {
  readonly finishedAtMs: number;
}

export interface ClusterIdentity {
  readonly id: string;
  /** The clusters that it was restored from, oldest first, each with the time of that restore. */
  readonly ancestors: readonly { readonly id: string; readonly untilMs: number }[];
}
