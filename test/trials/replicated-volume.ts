// PostgreSQL commits rows to a replicated volume through 30 seeded faults, and none may be lost. The faults are kills,
// cuts, pauses, full disks, power cuts that drop unsynced blocks, second faults during a resync, rollbacks, damaged
// blocks, rolling reboots, new addresses and updates. At the end pg_amcheck must be clean and the copies equal.
// Needs root, QEMU and PostgreSQL; takes a SEED, a number of FAULTS and how many of them to SKIP.

import { spawnSync } from 'node:child_process';
import { globSync } from 'node:fs';
import { join } from 'node:path';
import { assert } from '../../cluster/assert.ts';
import { until } from '../e2e/cluster.ts';
import { mountDisk } from './hosts/disks.ts';
import { runTrial } from './runner/trial.ts';
import { writeColdFile } from './volumes/damage.ts';
import { expectRows, startDatabaseCluster } from './volumes/database.ts';
import { createFaults } from './volumes/faults.ts';

const [seed = 1, faultCount = 30, skipped = 0] = process.argv.slice(2).map(Number),
  patienceMs = 300_000;

const disks = new Map();
const cluster = await startDatabaseCluster((peer) => disks.set(peer, mountDisk(peer, '2G')));
await runTrial({ cluster }, async () => {
  const database = await cluster.addDatabase('db', 'replicated', '512Mi', 'Deployment');
  await database.sql('create extension amcheck; create table rows (id int primary key, filler text)');
  await writeColdFile(cluster, database);
  const load = database.commitRows();
  for (const [index, fault] of createFaults(
    { cluster, database, load, disks, patienceMs },
    seed,
    faultCount,
  ).entries()) {
    if (index < skipped) continue;
    await settle(database, load);
    const startMs = performance.now(),
      what = await fault();
    await settle(database, load);
    const kept = await expectRows(database, load, what);
    console.log(
      `${index + 1}. ${what}: all ${kept} rows kept, healthy after ${Math.round((performance.now() - startMs) / 1000)} s`,
    );
  }
  await load.stop();
  await database.client('pg_amcheck', '--heapallindexed', '--parent-check');
  await database.stop();
  await expectEqualCopies();
  console.log(
    `seed ${seed}: no row lost in ${faultCount - skipped} faults, pg_amcheck is clean, and the three copies are equal`,
  );
});

/** Waits until all copies are in sync, and rows are committed. */
async function settle(database, load) {
  await load.more(patienceMs);
  await until('three good copies', async () => (await database.volume()).health === 'Healthy', patienceMs);
  await load.more(patienceMs);
}

/** Byte by byte, and without Shoal's own comparison. */
async function expectEqualCopies() {
  await until(
    'the volume to be detached',
    async () =>
      (await cluster.volumes()).every(({ attachedTo, health }) => attachedTo === null && health === 'Healthy'),
    patienceMs,
  );
  const [first, ...others] = [...disks.values()].flatMap(({ dir }) => globSync(join(dir, 'volumes', '*.img')));
  assert(others.length === 2, `there are ${others.length + 1} copies`);
  for (const other of others)
    assert(spawnSync('cmp', [first, other], { stdio: 'inherit' }).status === 0, 'the copies differ');
  assert(spawnSync('e2fsck', ['-f', '-n', first], { stdio: 'inherit' }).status === 0, 'e2fsck finds errors');
}
