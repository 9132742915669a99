// A replicated claim beside a local one, under PostgreSQL on three test hosts; then one volume at several sizes.
// Needs root, QEMU and PostgreSQL. SECONDS_EACH, ROUNDS and GIB_MAX set its size.

import { globSync, readFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { runDirectory } from '../runtime/storage/replicated/paths.ts';
import { startDatabaseCluster } from '../test/trials/volumes/database.ts';
import { count, median, printTable, ratio, sizeFrom, spread } from './figures.ts';
import { benchVolumeSizes, residentMegabytes } from './volume-sizes.ts';

export async function benchVolume(): Promise<void> {
  await benchPgbench(sizeFrom('SECONDS_EACH', 8), sizeFrom('ROUNDS', 3));
  await benchVolumeSizes(sizeFrom('GIB_MAX', 10));
}

const workloads = {
  'TPC-B, 1 client': ['-c1'],
  'TPC-B, 8 clients': ['-c8'],
  'reads, 8 clients': ['-c8', '--select-only'],
};

async function benchPgbench(seconds: number, rounds: number): Promise<void> {
  const cluster = await startDatabaseCluster();
  try {
    const databases = await Promise.all(['local', 'replicated'].map((name) => cluster.addDatabase(name, name, '1Gi')));
    for (const { client } of databases) await client('pgbench', '--initialize', '--quiet', '--scale=8');
    const rows: string[][] = [];
    for (const [name, flags] of Object.entries(workloads)) {
      const rates: number[][] = [[], []];
      for (let round = 0; round < rounds; round += 1) {
        for (const [index, { client }] of databases.entries()) {
          rates[index]?.push(
            Number(/tps = ([\d.]+)/.exec(await client('pgbench', '--no-vacuum', `--time=${seconds}`, ...flags))?.[1]),
          );
        }
      }
      const [local = [], replicated = []] = rates;
      rows.push([name, spread(local), spread(replicated), ratio(median(replicated), median(local))]);
    }
    printTable(
      `volume: pgbench, transactions a second in ${rounds} alternating rounds of ${seconds} s`,
      ['', 'local', 'three copies', 'ratio'],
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
    await cluster.close();
  }
}
