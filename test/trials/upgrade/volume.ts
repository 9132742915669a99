// A rolling upgrade under PostgreSQL on a replicated volume, which must lose no row and keep running.

import { readFileSync } from 'node:fs';
import { assert } from '../../../cluster/assert.ts';
import { until } from '../../e2e/cluster.ts';
import { patienceMs } from '../../e2e/host-cluster.ts';
import { runTrial } from '../runner/trial.ts';
import { expectRows, startDatabaseCluster } from '../volumes/database.ts';
import { copiesOn } from '../volumes/power.ts';

export async function upgradeVolume(previous: readonly string[]): Promise<void> {
  const cluster = await startDatabaseCluster(undefined, { shoal: [...previous] });
  await runTrial({ cluster }, async () => {
    const database = await cluster.addDatabase('db', 'replicated', '256Mi');
    await database.sql('create table rows (id int primary key, filler text)');
    const startTime = (): Promise<string> => database.sql('select pg_postmaster_start_time()');
    const started = await startTime();
    const load = database.commitRows();

    async function shoal(...args: string[]): Promise<void> {
      const { code, stderr } = await cluster.shoal(...args);
      assert(code === 0, stderr);
    }
    async function check(step: string): Promise<void> {
      await until('three good copies', async () => (await database.volume())?.health === 'Healthy', patienceMs);
      await load.more(patienceMs);
      await shoal('volume', 'compare', 'data-db-0');
      assert((await startTime()) === started, `${step}: the database was restarted`);
      console.log(`${step}: all ${await expectRows(database, load, step)} rows kept, and the copies are equal`);
    }

    for (const peer of cluster.peers) {
      await peer.stop();
      await peer.start();
      await until(`${peer.name} to catch up`, () => peer.kubectl('get', '--raw', '/readyz'), patienceMs);
      await check(`upgrade of ${peer.name}`);
    }
    await shoal('upgrade', 'finish');
    const hasTicks = (copy: string): boolean => /\n[1-9]/.test(readFileSync(copy.replace(/img$/, 'state'), 'utf8'));
    await until('ticks on every copy', () => cluster.peers.flatMap(copiesOn).every(hasTicks), patienceMs);
    await check('shoal upgrade finish');
    await load.stop();
  });
}
