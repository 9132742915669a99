// Eight busy stores on replicated claims come back from failovers, backups and restore points. Each must start, answer,
// and take a write, with all that it has synced. For comparison, they also run on one plain ext4 disk that loses power.
// PostgreSQL and MariaDB go without the data journal, as their official images do.
// Needs root, QEMU and restic. STORES names a folder that stores/install.sh has filled.
//
//     npm run trial stores -- [--failovers 20] [--backups 5] [--points 5] [--plain-cuts 20] [--no-data-journal]
//       --restores 1     how many of the backups, and of the points, are restored in the cluster; the others are unpacked

import { chmodSync, mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join, resolve } from 'node:path';
import { parseArgs } from 'node:util';
import { table } from '../../runtime/client/table.ts';
import { runTrial } from './runner/trial.ts';
import { cutPlainDisk } from './stores/plain-disk.ts';
import { stores } from './stores/reports.ts';
import type { Outcome, Store } from './stores/reports.ts';
import { deployStores } from './stores/stage.ts';
import { startDatabaseCluster } from './volumes/database.ts';
import { unsyncedMsMaxUnderLoad } from './volumes/unsynced.ts';

const { values: flags } = parseArgs({
  allowNegative: true,
  options: {
    failovers: { type: 'string', default: '20' },
    backups: { type: 'string', default: '5' },
    points: { type: 'string', default: '5' },
    restores: { type: 'string', default: '1' },
    'plain-cuts': { type: 'string', default: '20' },
    'data-journal': { type: 'boolean', default: true },
  },
});
if (process.env.STORES === undefined) {
  console.error('Run `test/trials/stores/install.sh FOLDER`, and set STORES to that folder.');
  process.exit(77);
}
const tools = resolve(process.env.STORES);
const reports = mkdtempSync(join(tmpdir(), 'shoal-stores-'));
chmodSync(reports, 0o777);
console.log(`The stores' logs are in ${reports}, and stay there after a failure.`);

type Kind = 'failover' | 'backup' | 'point' | 'plain ext4';
/** For each round, the outcomes in the order of `stores`. */
const rounds: Record<Kind, Outcome[][]> = { failover: [], backup: [], point: [], 'plain ext4': [] };

await tryOnShoal();
for await (const outcomes of cutPlainDisk(tools, reports, Number(flags['plain-cuts']))) record('plain ext4', outcomes);

const rows = stores.map(({ name }, at) => [
  name,
  ...Object.values(rounds).map((all) => summary(all.map((each) => each[at]))),
]);
console.log(table(['STORE', ...Object.keys(rounds).map((kind) => kind.toUpperCase())], rows));
if (!process.exitCode) rmSync(reports, { recursive: true });

async function tryOnShoal(): Promise<void> {
  const [failovers, backups, points, restores] = [flags.failovers, flags.backups, flags.points, flags.restores].map(
    Number,
  );
  if (failovers + backups + points === 0) return;
  const cluster = await startDatabaseCluster();
  await runTrial({ cluster }, async () => {
    const stage = await deployStores(cluster, { tools, reports, journalsData: flags['data-journal'] });
    for (let round = 0; round < Math.max(failovers, backups, points); round += 1) {
      if (round < failovers) record('failover', await stage.failOver(round % 2 === 1));
      if (round < backups - restores) record('backup', await stage.restoreBackup(false));
      if (round < points - restores) record('point', await stage.restorePoint(false));
    }
    for (let round = 0; round < restores; round += 1) {
      if (round < backups) record('backup', await stage.restoreBackup(true));
      if (round < points) record('point', await stage.restorePoint(true));
    }
  });
}

function record(kind: Kind, outcomes: Outcome[]): void {
  rounds[kind].push(outcomes);
  const remarks = stores.flatMap((store, at) => {
    const { failure, hadStaleLocks, lostMs } = outcomes[at];
    if (kind !== 'plain ext4' && !isAcceptable(store, outcomes[at])) process.exitCode = 1;
    if (failure !== null) return `${store.name} FAILED: ${failure.split('\n')[0]}`;
    return [
      ...(hadStaleLocks ? [`${store.name} had stale locks`] : []),
      ...(lostMs === null ? [] : [`${store.name} lost ${lostMs} ms`]),
    ];
  });
  console.log(
    `${Math.round(process.uptime())} s, ${kind} ${rounds[kind].length}: ${remarks.join('; ') || 'nothing lost'}`,
  );
}

function isAcceptable({ syncs }: Store, { failure, lostMs }: Outcome): boolean {
  if (failure !== null) return false;
  if (lostMs === null) return true;
  return !syncs && lostMs <= unsyncedMsMaxUnderLoad;
}

function summary(outcomes: readonly Outcome[]): string {
  const back = outcomes.filter(({ failure }) => failure === null);
  const locked = back.filter(({ hadStaleLocks }) => hadStaleLocks).length;
  const lostMs = Math.max(0, ...back.map((each) => each.lostMs ?? 0));
  return [
    `${back.length} of ${outcomes.length}`,
    ...(locked > 0 ? [`${locked} with stale locks`] : []),
    ...(lostMs > 0 ? [`lost up to ${(lostMs / 1000).toFixed(1)} s`] : []),
  ].join(', ');
}
