// PostgreSQL commits rows to a replicated volume whose pod and copies are on three workers. The member that serves its
// worker is killed, the worker is cut off, and then the next one's peer is killed. No row may be lost, and the database
// may never run twice. Needs root, QEMU and PostgreSQL.

import { readFileSync } from 'node:fs';
import { assert, present } from '../../cluster/assert.ts';
import type { PeerStatus } from '../../actors/member/status/status.ts';
import { until } from '../e2e/cluster.ts';
import type { HostPeer } from '../e2e/host-cluster.ts';
import { runTrial } from './runner/trial.ts';
import { startDatabaseCluster } from './volumes/database.ts';
import { processesOf } from './volumes/power.ts';

const patienceMs = 180_000;
const cluster = await startDatabaseCluster(undefined, { workers: 3 });
const members = cluster.peers.slice(0, 3),
  workers = cluster.peers.slice(3);
const named = (name: string | null | undefined): HostPeer =>
  present(
    cluster.peers.find((peer) => peer.name === name),
    `the host ${name}`,
  );
const ask = (...args: string[]): Promise<string> => Promise.any(members.map((member) => member.kubectl(...args)));
const podField = (path: string): Promise<string> => ask('get', 'pod', 'db-0', '-o', `jsonpath={${path}}`);

function runsPostgres(host: HostPeer): boolean {
  return processesOf(host).some((pid) => {
    try {
      return readFileSync(`/proc/${pid}/cmdline`, 'utf8').startsWith('postgres');
    } catch {
      return false;
    }
  });
}

await runTrial({ cluster }, async () => {
  await cluster.peer(1).kubectl('cordon', ...members.map(({ name }) => name));
  const database = await cluster.addDatabase('db', 'replicated', '256Mi');
  await database.sql('create table rows (id int primary key, filler text)');
  const load = database.commitRows();

  async function survive(what: string, fault: (user: HostPeer) => Promise<void>): Promise<void> {
    await until('three good copies', async () => (await database.volume())?.health === 'Healthy', patienceMs);
    await load.more(patienceMs);
    const user = named(await podField('.spec.nodeName')),
      startMs = performance.now();
    assert(workers.includes(user), `the database runs on ${user.name}`);
    await fault(user);
    const acknowledged = [...load.acknowledged];
    const stored = new Set(
      (await until('the rows', () => database.sql('select id from rows'), patienceMs)).split('\n').map(Number),
    );
    assert(
      acknowledged.every((id) => stored.has(id)),
      `${what}: rows were lost`,
    );
    console.log(`${what}: all ${acknowledged.length} rows kept, ${Math.round((performance.now() - startMs) / 1000)} s`);
  }

  async function failOver(from: HostPeer): Promise<void> {
    await until(
      'the database on another worker',
      () => workers.some((other) => other !== from && runsPostgres(other)),
      patienceMs,
    );
    assert(!runsPostgres(from), 'the database runs twice');
    await load.more(patienceMs);
  }

  await survive('the serving member is killed', async (user) => {
    const servedBy = async (): Promise<string | null | undefined> =>
      (JSON.parse(await ask('get', '--raw', '/shoal/v1/status')) as PeerStatus).workers?.find(
        ({ name }) => name === user.name,
      )?.servedBy;
    const identity = (): Promise<string> => podField('.status.containerStatuses[0].containerID');
    const member = named(await servedBy()),
      before = await identity();
    await member.stop('SIGKILL');
    await until(
      'another member to serve it',
      async () => ![member.name, null].includes((await servedBy()) ?? null),
      patienceMs,
    );
    // Longer than the lease.
    for (const endMs = performance.now() + 20_000; performance.now() < endMs;) await load.more(patienceMs);
    assert((await identity()) === before, 'the database was restarted');
    await member.start();
  });
  await survive('its worker is cut off', async (user) => {
    user.cut();
    await failOver(user);
    user.heal();
  });
  await survive("its worker's peer is killed", async (user) => {
    await user.stop('SIGKILL');
    await failOver(user);
    await user.start();
  });
  await load.stop();
});
