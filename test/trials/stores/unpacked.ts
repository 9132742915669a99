// Starts the stores on the files of a backup or a restore point, on a host of their own. A restore in the cluster gives
// them the same files, but takes minutes to fill three copies of eight volumes.

import { chmodSync, mkdirSync, mkdtempSync } from 'node:fs';
import { join } from 'node:path';
import type { Repository } from '../../../cluster/objects/records/backups/volume-task.ts';
import { restoreSnapshot } from '../../../runtime/storage/tasks/restic.ts';
import { peerOn } from '../../e2e/host-cluster.ts';
import { startHosts } from '../../e2e/hosts.ts';
import { killProcessesOf } from '../volumes/power.ts';
import { outcomeOf, storeCommand, stores } from './reports.ts';
import type { Outcome } from './reports.ts';

export interface Saved {
  readonly repository: Repository;
  /** When the saving began. */
  readonly atMs: number;
  snapshotOf(claim: string): string;
}

export async function startUnpacked(tools: string, reports: string, saved: Saved): Promise<Outcome[]> {
  const hosts = await startHosts({ lans: [0], docker: false });
  const host = peerOn(hosts.all[0]);
  const laterReports = mkdtempSync(join(reports, 'unpacked-'));
  try {
    chmodSync(laterReports, 0o777);
    chmodSync(join(host.dir, '..'), 0o755);
    for (const store of stores) {
      const folder = join(host.dir, store.name);
      mkdirSync(folder);
      const snapshot = { id: saved.snapshotOf(store.name), bytes: 0, root: { uid: 0, gid: 0, mode: 0o777 } };
      await restoreSnapshot(saved.repository, snapshot, folder, new AbortController().signal);
      host.spawn(storeCommand(tools, store, folder, laterReports), join(laterReports, `${store.name}.log`));
    }
    return await Promise.all(stores.map((store) => outcomeOf(reports, store, saved.atMs, saved.atMs, laterReports)));
  } finally {
    await killProcessesOf(host);
    await hosts.close();
  }
}
