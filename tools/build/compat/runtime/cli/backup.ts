// Released exports of runtime/cli/backup.ts that have moved.

export { startBackups } from '../../../../../runtime/admin/backup/peer-schedule.ts';
