// PostgreSQL on three test hosts: on a local claim, on a replicated one, and on a local one with two synchronous
// standbys. Then one volume at several sizes.
// Needs root, QEMU and PostgreSQL. SECONDS_EACH, ROUNDS and GIB_MAX set its size.

import { globSync, readFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { runDirectory } from '../runtime/storage/replicated/paths.ts';
import { startDatabaseCluster } from '../test/trials/volumes/database.ts';
import { addStandbys } from '../test/trials/volumes/standbys.ts';
import { count, median, printTable, ratio, sizeFrom, spread } from './figures.ts';
import { inScratch } from './scratch.ts';
import { benchVolumeSizes, residentMegabytes } from './volume-sizes.ts';

export async function benchVolume(): Promise<void> {
  await inScratch('standbys', (dir) => benchPgbench(sizeFrom('SECONDS_EACH', 8), sizeFrom('ROUNDS', 3), dir));
  await benchVolumeSizes(sizeFrom('GIB_MAX', 10));
}

const workloads = {
  'TPC-B, 1 client': ['-c1'],
  'TPC-B, 8 clients': ['-c8'],
  'reads, 8 clients': ['-c8', '--select-only'],
};

async function benchPgbench(seconds: number, rounds: number, scratch: string): Promise<void> {
  const cluster = await startDatabaseCluster();
  let standbys: { stop(): Promise<void> } | undefined;
  try {
    const databases = await Promise.all([
      cluster.addDatabase('local', 'local', '1Gi'),
      cluster.addDatabase('replicated', 'replicated', '1Gi'),
      cluster.addDatabase('primary', 'local', '1Gi'),
    ]);
    const [, onVolume, primary] = databases;
    for (const { client } of databases) await client('pgbench', '--initialize', '--quiet', '--scale=8');
    standbys = await addStandbys(cluster, primary, scratch);
    // Otherwise the first turns would share the machine with the clean-up of the tables' load.
    for (const { sql } of databases) await sql('checkpoint');
    const rows: string[][] = [];
    for (const [name, flags] of Object.entries(workloads)) {
      const rates: number[][] = databases.map(() => []);
      for (let round = 0; round < rounds; round += 1) {
        for (const [index, { client }] of databases.entries()) {
          rates[index]?.push(
            Number(/tps = ([\d.]+)/.exec(await client('pgbench', '--no-vacuum', `--time=${seconds}`, ...flags))?.[1]),
          );
        }
      }
      const [local = [], ...others] = rates;
      rows.push([name, spread(local), ...others.flatMap((each) => [spread(each), ratio(median(each), median(local))])]);
    }
    const choice = (await onVolume.volume())?.writeThrough;
    console.log(`write-through is ${choice?.enabled ? 'on' : 'off'}: ${choice?.reason}`);
    printTable(
      `volume: pgbench, transactions a second in ${rounds} alternating rounds of ${seconds} s`,
      ['', 'local', 'three copies', 'of local', 'two standbys', 'of local'],
      rows,
    );
    printTable(
      'volume: memory after that load, MB',
      ['', 'daemons', 'resident', 'proportional'],
      cluster.peers.map(({ name, kubeconfig }) => {
        const records = globSync(join(runDirectory(dirname(kubeconfig)), '*', '*.json'));
        const pids = records.map((path) => (JSON.parse(readFileSync(path, 'utf8')) as { pid: number }).pid);
        return [name, count(pids.length), count(residentMegabytes(pids, 'Rss')), count(residentMegabytes(pids, 'Pss'))];
      }),
    );
  } finally {
    await standbys?.stop().catch(console.log);
    await cluster.close();
  }
}
