// Makes each agent and controller throw in turn, on three members and a worker, while PostgreSQL commits rows to a
// replicated claim. Status must name each failure within 15 s, a Deployment must still scale, and the database must
// neither lose a row nor restart. Needs root, QEMU and PostgreSQL; takes a WORD to choose the units.

import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { agentList } from '../../actors/agents/list.ts';
import { leaderUnits } from '../../actors/leader/leader.ts';
import { assert } from '../../cluster/assert.ts';
import { until } from '../e2e/cluster.ts';
import { patienceMs, shoalCommand } from '../e2e/host-cluster.ts';
import { runTrial } from './runner/trial.ts';
import { startDatabaseCluster } from './volumes/database.ts';

const [word = ''] = process.argv.slice(2);
const units = [...Object.keys(agentList).map((name) => `agents/${name}`), 'agents/kubelet pod', ...leaderUnits].filter(
  (unit) => unit.includes(word),
);
const dir = mkdtempSync(join(tmpdir(), 'shoal-throws-'));
const throwFile = join(dir, 'unit');
process.env.SHOAL_THROW_FILE = throwFile;
const [node, ...program] = shoalCommand;
const shoal = [node, '--import', join(import.meta.dirname, 'supervision/inject.ts'), ...program];

const cluster = await startDatabaseCluster(undefined, { shoal, workers: 1 });
const get = async (peer, path) => JSON.parse(await peer.kubectl('get', '--raw', path));
const status = (peer) => get(peer, '/shoal/v1/status');
await runTrial({ cluster, afterClose: () => rmSync(dir, { recursive: true }) }, async () => {
  const database = await cluster.addDatabase('db', 'replicated', '512Mi');
  await database.sql('create table rows (id int primary key, filler text)');
  await until('three good copies', async () => (await database.volume()).health === 'Healthy', patienceMs);
  const startedAt = await database.sql('select pg_postmaster_start_time()');
  const load = database.commitRows();
  const { term, members } = await status(cluster.peer(1));
  const leader = cluster.peers.find(({ name }) => name === members.find((member) => member.leader).name);
  const follower = cluster.peers.find((peer) => peer !== leader);
  let slowestMs = 0;
  for (const [turn, unit] of units.entries()) {
    const replicas = 2 - (turn % 2);
    const namedMs = await throwIn(unit, leader, follower, () => leader.apply(deployment(replicas)));
    assert(namedMs !== null, `status didn't name ${unit} within 15 s`);
    slowestMs = Math.max(slowestMs, namedMs);
    await cluster.readyPods('app=web', replicas);
    await load.more(patienceMs);
    assert((await database.sql('select pg_postmaster_start_time()')) === startedAt, `${unit}: the database restarted`);
    console.log(`${unit}: named after ${Math.round(namedMs)} ms`);
  }
  await load.stop();
  const stored = new Set((await database.sql('select id from rows')).split('\n').map(Number));
  assert(
    load.acknowledged.every((id) => stored.has(id)),
    'rows were lost',
  );
  assert((await status(leader)).term === term, 'there was an election');
  console.log(
    `${units.length} units, each named within ${Math.round(slowestMs)} ms; all ${load.acknowledged.length} rows kept`,
  );
});

/** Returns how long the follower's status took to name the unit, or null. */
async function throwIn(unit, leader, follower, work) {
  const startMs = performance.now();
  const [name, key = ''] = unit.split(' ');
  const namesIt = ({ message }) => message.startsWith(`${name} `) && message.includes(` ${key}`);
  writeFileSync(throwFile, `${unit} `);
  await work();
  while (performance.now() - startMs < 15_000) {
    // The metrics ask every controller for its figures, also those that have nothing to do.
    await leader.kubectl('get', '--raw', '/metrics');
    if ((await status(follower)).problems.some(namesIt)) return performance.now() - startMs;
  }
  return null;
}

function deployment(replicas) {
  const labels = { app: 'web' };
  const containers = [{ name: 'web', image: 'shoal.dev/host', command: ['sleep', 'infinity'] }];
  const template = { metadata: { labels }, spec: { containers, terminationGracePeriodSeconds: 1 } };
  const spec = { replicas, selector: { matchLabels: labels }, template };
  return { apiVersion: 'apps/v1', kind: 'Deployment', metadata: { name: 'web' }, spec };
}
