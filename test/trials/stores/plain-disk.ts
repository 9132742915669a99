// The comparison: the same stores on an ordinary server, whose one ext4 disk loses power.

import { chmodSync, mkdirSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { peerOn } from '../../e2e/host-cluster.ts';
import { startHosts } from '../../e2e/hosts.ts';
import { until } from '../../until.ts';
import { mountNewDisk } from '../hosts/disks.ts';
import { killProcessesOf } from '../volumes/power.ts';
import { awaitWrites, outcomeOf, storeCommand, stores } from './reports.ts';
import type { Outcome } from './reports.ts';

/** Yields the stores' outcomes after each cut. */
export async function* cutPlainDisk(tools: string, reports: string, cuts: number): AsyncGenerator<Outcome[]> {
  if (cuts === 0) return;
  const hosts = await startHosts({ lans: [0], docker: false });
  const host = peerOn(hosts.all[0]);
  try {
    chmodSync(join(host.dir, '..'), 0o755);
    const disk = mountNewDisk(join(host.dir, 'disk.img'), join(host.dir, 'disk'), '2G');
    for (const { name } of stores) {
      mkdirSync(join(disk.dir, name));
      chmodSync(join(disk.dir, name), 0o777);
    }
    function start(): void {
      for (const store of stores)
        host.spawn(storeCommand(tools, store, join(disk.dir, store.name), reports), join(reports, `${store.name}.log`));
    }
    start();
    for (let cut = 0; cut < cuts; cut += 1) {
      await awaitWrites(reports);
      await sleep(3_000 + 5_000 * Math.random());
      disk.cutPower();
      // The program that cuts the power is slow to start, and the stores go on writing until then.
      const cutMs = Date.now();
      await killProcessesOf(host);
      await until('the disk', () => disk.powerOn() ?? true, 30_000);
      const startMs = Date.now();
      start();
      yield await Promise.all(stores.map((store) => outcomeOf(reports, store, cutMs, startMs)));
    }
  } finally {
    await killProcessesOf(host);
    await hosts.close();
  }
}
