// The fix for buggy.mts. The Job's name follows from the Backup, so a repeated step can't create a second one.

import type { Controller } from 'shoal';
import { backupKind, jobFor } from './backup.mts';
import type { Backup } from './backup.mts';

export default {
  name: 'backups',
  for: backupKind,
  async reconcile(backup, { client }): Promise<void> {
    if (backup.status?.job !== undefined) return;
    const job = await client.apply(jobFor(backup, { name: `backup-${backup.metadata.name}` }));
    await client.patchStatus(backup, { job: job.metadata.name });
  },
} satisfies Controller<Backup>;
