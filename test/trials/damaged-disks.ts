// Two servers and a witness begin on an earlier release, and run a busy PostgreSQL. Once they are upgraded and have their
// tables of hashes, cold files rot and lose sectors on both disks, before a reboot of each server and a power cut of all.
// Every file must keep its checksum, no row may be lost, and pg_amcheck must pass. Needs root, QEMU, PostgreSQL and
// mkfs.btrfs. SHOAL_PREVIOUS names a checkout of an earlier release, with its dependencies installed.
//   --compare  makes the tables with `shoal volume compare`, instead of waiting some minutes for them

import { existsSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { assert } from '../../cluster/assert.ts';
import { until } from '../e2e/cluster.ts';
import type { HostPeer } from '../e2e/host-cluster.ts';
import { cutPowerOf } from './hosts/disks.ts';
import { runTrial } from './runner/trial.ts';
import { expectRows, startDatabaseCluster } from './volumes/database.ts';
import { mountFailingDisk, writeColdFiles } from './volumes/failing-disk.ts';
import type { ColdFile, FailingDisk } from './volumes/failing-disk.ts';
import { copiesOn, forgetVolumes, killProcessesOf } from './volumes/power.ts';

const checkout = process.env['SHOAL_PREVIOUS'];
if (checkout === undefined) throw new Error('set SHOAL_PREVIOUS to a checkout of the release to upgrade from');
const patienceMs = 300_000;
/** Two on each disk, before each of three outages. */
const damagedFiles = 12;
const disks = new Map<HostPeer, FailingDisk>();
const cluster = await startDatabaseCluster((peer) => disks.set(peer, mountFailingDisk(peer)), {
  shoal: [process.execPath, join(resolve(checkout), 'runtime/cli/shoal.ts')],
  hasWitness: true,
});
const servers = cluster.peers.slice(0, 2);

async function cutPower(peers: readonly HostPeer[]): Promise<void> {
  for (const peer of peers) peer.cut();
  cutPowerOf(peers.map((peer) => disks.get(peer).dir));
  await Promise.all(peers.map(killProcessesOf));
}

async function boot(peers: readonly HostPeer[]): Promise<void> {
  for (const peer of peers) {
    await forgetVolumes(peer);
    await until(`the disk of ${peer.name}`, () => disks.get(peer).powerOn() ?? true, 30_000);
    peer.heal();
  }
  await Promise.all(peers.map((peer) => peer.start()));
}

await runTrial({ cluster }, async () => {
  const database = await cluster.addDatabase('db', 'replicated', '512Mi', 'Deployment');
  await database.sql('create extension amcheck; create table rows (id int primary key, filler text)');
  const files = await writeColdFiles(database, servers[0], damagedFiles + 4);
  let undamaged: ColdFile[] = [];
  const load = database.commitRows();

  async function check(step: string): Promise<void> {
    await load.more(patienceMs);
    await until('two good copies', async () => (await database.volume())?.health === 'Healthy', patienceMs);
    await load.more(patienceMs);
    console.log(
      `${Math.round(performance.now() / 1_000)} s, ${step}: all ${await expectRows(database, load, step)} rows kept`,
    );
  }

  function damageBothDisks(): void {
    for (const server of servers) {
      disks.get(server).rot(undamaged.pop());
      disks.get(server).spoil(undamaged.pop());
    }
  }

  for (const peer of cluster.peers) {
    await peer.stop();
    await peer.start();
    await until(`${peer.name} to be ready`, async () => (await database.volume())?.health === 'Healthy', patienceMs);
  }
  await until('the upgrade', async () => (await cluster.shoal('upgrade', 'finish')).code === 0, patienceMs);
  await check('the upgrade');
  if (process.argv.includes('--compare')) await cluster.shoal('volume', 'compare', 'data-db-0');
  // A file in several pieces may share its marker's block with the database's writes.
  const guarded = (): ColdFile[] => files.filter((file) => servers.every((server) => disks.get(server).hasEntry(file)));
  await until('the tables', () => guarded().length >= damagedFiles, 2 * patienceMs);
  undamaged = guarded();
  await check('the tables');

  for (const server of servers) {
    const isClean = server === servers[0];
    damageBothDisks();
    if (isClean) {
      await server.stop();
      await forgetVolumes(server);
      assert(existsSync(copiesOn(server)[0].replace(/img$/, 'seal')), 'the table was not sealed');
    }
    await cutPower([server]);
    const isAlone = async () => (await database.volume())?.copies.filter(({ current }) => current).length === 1;
    await until('writes to one copy', isAlone, patienceMs);
    await load.more(patienceMs);
    await boot([server]);
    await check(`a ${isClean ? 'clean' : 'hard'} reboot of ${server.name}`);
  }

  damageBothDisks();
  await cutPower(cluster.peers);
  await boot(cluster.peers);
  await check('a power cut of all');

  await load.stop();
  for (const file of files) {
    assert(await file.isIntact(), `${file.name} has changed`);
    for (const server of servers) assert(disks.get(server).holds(file), `${file.name} is damaged on ${server.name}`);
  }
  await database.client('pg_amcheck', '--heapallindexed', '--parent-check');
  const { code, stderr } = await cluster.shoal('volume', 'compare', 'data-db-0');
  assert(code === 0, stderr);
  console.log(`all ${files.length} files match their checksums, pg_amcheck is clean, and the copies are equal`);
});
