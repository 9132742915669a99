// Moves a busy PostgreSQL database from a local claim to a replicated one, then restarts, drains and removes its
// nodes. No committed row may be lost, and no step may give up the last good copy. Needs root, QEMU and PostgreSQL.

import { setTimeout as sleep } from 'node:timers/promises';
import { assert } from '../../cluster/assert.ts';
import { until } from '../e2e/cluster.ts';
import { patienceMs, shoalCommand } from '../e2e/host-cluster.ts';
import { runTrial } from './runner/trial.ts';
import { startDatabaseCluster } from './volumes/database.ts';

const claim = 'data-db-0',
  cluster = await startDatabaseCluster();
let asked = cluster.peer(1),
  load;
const command = (args) => [...shoalCommand, ...args, '--kubeconfig', asked.kubeconfig];
const shoal = (...args) => asked.ok(command(args));
const volumeProblems = async () =>
  JSON.parse(await shoal('status', '-o', 'json')).problems.filter(({ reason }) => reason.startsWith('Volume'));

await runTrial({ cluster, beforeClose: () => void load?.stop() }, async () => {
  const database = await cluster.addDatabase('db', 'local', '256Mi');
  await database.sql('create table rows (id int primary key, filler text)');
  load = database.commitRows();
  await load.more(patienceMs);
  await move(database);
  await restartPeer(database);
  await giveUpNodes(database);
  await load.more(patienceMs);
  await load.stop();
  const stored = new Set((await database.sql('select id from rows')).split('\n').map(Number));
  assert(
    load.acknowledged.every((id) => stored.has(id)),
    'rows were lost',
  );
  console.log(`all ${load.acknowledged.length} rows are there`);
});

async function move(database) {
  const owners = () =>
    asked.kubectl('exec', 'db-0', '--', 'stat', '-c', '%n %u %g %a', '/data', '/data/main', '/data/main/PG_VERSION');
  const before = await owners(),
    interrupted = asked.spawn(command(['volume', 'move', claim, '--yes']));
  await new Promise((resolve) => {
    interrupted.stdout.once('data', resolve);
  });
  interrupted.kill('SIGKILL');
  console.log(await shoal('volume', 'move', claim, '--yes'));
  await load.more(patienceMs);
  assert((await owners()) === before, 'the move changed owners or modes');
  await until('three good copies', async () => (await database.volume()).goodCopies === 3, patienceMs);
  console.log(`${await shoal('volume')}\n${await shoal('volume', 'compare', claim)}`);
}

async function restartPeer(database) {
  const { attachedTo } = await database.volume(),
    peer = cluster.peers.find(({ name }) => name === attachedTo);
  const startTime = () => database.sql('select pg_postmaster_start_time()'),
    before = await startTime();
  await peer.stop('SIGTERM');
  await sleep(20_000);
  await peer.start();
  await sleep(10_000);
  assert((await startTime()) === before, 'a planned restart of the peer killed the database');
  console.log('the database ran on while its peer was stopped for 20 s');
}

async function giveUpNodes(database) {
  const { attachedTo, name } = await database.volume();
  const user = cluster.peers.find((peer) => peer.name === attachedTo),
    other = cluster.peers.find((peer) => peer !== user);
  asked = user;
  other.cut();
  console.log((await until('a problem', async () => (await volumeProblems())[0], patienceMs)).message);
  other.heal();
  await until('no problem', async () => (await volumeProblems()).length === 0, patienceMs);

  await asked.kubectl('annotate', '--overwrite', 'pv', name, 'shoal.dev/copies=1', 'shoal.dev/min-copies=1');
  const only = await until(
    'one copy',
    async () => {
      const { copies } = await database.volume();
      return copies.length === 1 && copies[0].node;
    },
    patienceMs,
  );
  const others = cluster.peers.filter((peer) => peer.name !== only);
  [asked] = others;
  await asked.kubectl('cordon', ...others.map((peer) => peer.name));
  const refusal = await shoal('leave', only, '--yes').then(() => '', String);
  assert(refusal.includes('last good copy'), `the last copy was given up: ${refusal}`);
  await asked.kubectl('uncordon', ...others.map((peer) => peer.name));
  await asked.kubectl('drain', only, '--ignore-daemonsets', '--delete-emptydir-data', `--timeout=${patienceMs}ms`);
  console.log(`${await shoal('leave', only, '--yes')}\n${await shoal('volume')}`);
}
