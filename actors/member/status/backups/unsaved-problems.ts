// Reports data that no backup will save, until its owner accepts that.

import { backupRecordKey } from '../../../../cluster/objects/records/backups/backup-record.ts';
import type { BackupRecord } from '../../../../cluster/objects/records/backups/backup-record.ts';
import type { BackupStatus } from '../../../../cluster/protocol/backups.ts';
import { subjectOf } from '../../../../cluster/state/applications/applications.ts';
import { claimsWithData, unsavedFolders, unsavedFoldersText } from '../../../../cluster/state/backups/unsaved-data.ts';
import { get } from '../../../../cluster/state/query.ts';
import type { State } from '../../../../cluster/state/state.ts';
import type { Problem } from '../../../peer/status.ts';

export function unsavedProblems(state: State, schedules: readonly BackupStatus[]): Problem[] {
  if (schedules.length === 0) return withoutSchedule(state);
  return unsavedFolders(state).map((folders) => ({
    reason: 'FolderNotBackedUp',
    subject: subjectOf(folders),
    namespace: folders.namespace,
    message: unsavedFoldersText(folders),
  }));
}

/** Every colleague sees this problem, so it names no claim. */
function withoutSchedule(state: State): Problem[] {
  if (get<BackupRecord>(state, backupRecordKey(null))?.isDeclined === true) return [];
  if (claimsWithData(state).length === 0 && unsavedFolders(state).length === 0) return [];
  const message =
    'The cluster holds data, and nothing backs it up. Start backups with `shoal backup schedule --repository URL ' +
    '--key-file FILE`, or accept the risk with `shoal backup schedule --none`.';
  return [{ reason: 'NoBackupSchedule', subject: 'backup', message }];
}
