// Should start exactly one Job for each Backup, and does so while nothing fails. To find its bug:
//
//     shoal sim run scenario.yaml --seeds 1..50

import type { Controller } from 'shoal';
import { backupKind, jobFor } from './backup.mts';
import type { Backup } from './backup.mts';

export default {
  name: 'backups',
  for: backupKind,
  async reconcile(backup, { client }): Promise<void> {
    if (backup.status?.job !== undefined) return;
    const job = await client.create(jobFor(backup, { generateName: `${backup.metadata.name}-` }));
    await client.patchStatus(backup, { job: job.metadata.name });
  },
} satisfies Controller<Backup>;
