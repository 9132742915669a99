// The faults of the replicated volume's trial. Each one mends what it broke, and returns a description of itself.

import { execFileSync, spawnSync } from 'node:child_process';
import { existsSync, globSync, readFileSync, rmSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { createHash } from 'node:crypto';
import { assert } from '../../../cluster/assert.ts';
import { send } from '../../../runtime/host/proc.ts';
import { runDirectory } from '../../../runtime/storage/replicated/paths.ts';
import { until } from '../../e2e/cluster.ts';
import { damage, isRepaired } from './damage.ts';
import { forgetVolumes, killProcessesOf, processesOf } from './power.ts';

/** Every kind occurs before any is repeated, in an order and on hosts that the seed decides. */
export function createFaults({ cluster, database, load, disks, patienceMs }, seed, count) {
  const { peers } = cluster;
  let draws = 0;
  const random = () =>
    createHash('sha256')
      .update(`${seed} ${(draws += 1)}`)
      .digest()
      .readUInt32BE() /
    2 ** 32;
  const pick = (list) => list[Math.floor(random() * list.length)];
  const homeOf = (peer) => dirname(peer.kubeconfig);
  const records = (peer, daemon) => globSync(join(runDirectory(homeOf(peer)), '*', `${daemon}.json`));
  function signal(peer, daemon, name) {
    for (const path of records(peer, daemon))
      if (existsSync(path)) send(JSON.parse(readFileSync(path, 'utf8')).pid, name);
  }
  /** Skips the commits that were under way. */
  const goesOn = () => sleep(500).then(() => load.more(patienceMs));

  async function powerOff(hosts) {
    for (const peer of hosts) peer.cut();
    for (const peer of hosts) disks.get(peer).cutPower();
    await Promise.all(hosts.map(killProcessesOf));
  }
  async function powerOn(hosts, beforeStart) {
    for (const peer of hosts) {
      await forgetVolumes(peer);
      await until(`the disk of ${peer.name}`, () => disks.get(peer).powerOn() ?? true, 30_000);
      peer.heal();
    }
    beforeStart?.();
    await Promise.all(hosts.map((peer) => peer.start()));
  }
  async function whileOff(hosts, meanwhile) {
    await powerOff(hosts);
    await meanwhile();
    await powerOn(hosts);
  }
  async function cut(peer) {
    peer.cut();
    await goesOn();
    peer.heal();
  }
  async function pause(peer) {
    const pids = processesOf(peer);
    for (const pid of pids) send(pid, 'SIGSTOP');
    await sleep(2_000 + random() * 15_000);
    for (const pid of pids) send(pid, 'SIGCONT');
  }
  async function fillDisk(peer) {
    const filler = join(homeOf(peer), 'filler');
    spawnSync('fallocate', ['--length', '4G', filler]);
    spawnSync('dd', ['if=/dev/zero', `of=${filler}`, 'bs=64k', 'oflag=append', 'conv=notrunc']);
    await until('a write', () => churn(), patienceMs);
    await sleep(3_000);
    execFileSync('rm', [filler]);
  }
  const churn = () =>
    database.sql(
      'drop table if exists churn; create table churn as select repeat(md5(n::text), 30) from generate_series(1, 15000) n',
    );
  /** Makes the replica miss some writes, and strikes again as soon as they are being copied to it. */
  async function duringResync(replica, strike) {
    signal(replica, 'store', 'SIGSTOP');
    await goesOn();
    await until('a write', () => churn(), patienceMs);
    signal(replica, 'store', 'SIGKILL');
    for (
      const endMs = performance.now() + patienceMs;
      !peers.some((peer) => records(peer, 'copier-*').length > 0);
      await sleep(5)
    ) {
      if (performance.now() > endMs) throw new Error('no resync has started');
    }
    await strike();
  }
  /** Puts these hosts' copies back by seven seconds, while all hosts are off. */
  async function rollBack(victims) {
    const snapshotOf = (peer) => join(peer.dir, 'snapshot');
    for (const peer of victims) signal(peer, 'store', 'SIGSTOP');
    for (const peer of victims)
      execFileSync('cp', ['-a', '--sparse=always', join(homeOf(peer), 'volumes'), snapshotOf(peer)]);
    for (const peer of victims) signal(peer, 'store', 'SIGCONT');
    await goesOn();
    await sleep(7_000);
    await powerOff(peers);
    await powerOn(peers, () => {
      for (const peer of victims) {
        execFileSync('cp', ['-a', '--no-target-directory', snapshotOf(peer), join(homeOf(peer), 'volumes')]);
        execFileSync('sync', ['--file-system', homeOf(peer)]);
        rmSync(snapshotOf(peer), { recursive: true });
      }
    });
  }
  async function whileDamaged(peer, meanwhile) {
    damage(peer);
    await meanwhile();
    await until('the repair', () => peers.every(isRepaired), patienceMs);
  }
  /** Goes on as soon as a node is ready, whether or not its copy has caught up. */
  async function rebootInTurn() {
    for (const peer of peers) {
      await whileOff([peer], () => undefined);
      await until(`${peer.name} to be ready`, () => peer.kubectl('get', '--raw', '/readyz'), patienceMs);
    }
  }
  async function readdress(peer, address) {
    const gateway = peer.ip.replace(/\d+$/, '254');
    await peer.stop();
    await peer.ok(
      ['ip', '-batch', '-'],
      `address flush dev eth0\naddress add ${address}/24 dev eth0\nroute add default via ${gateway}\n`,
    );
    await peer.start();
    const hasMoved = () => records(peer, 'store').some((path) => readFileSync(path, 'utf8').includes(`"${address}"`));
    await until('the store to move', hasMoved, patienceMs);
    await goesOn();
    await until('its copy', async () => (await database.volume()).health === 'Healthy', patienceMs);
  }
  async function update() {
    await peers[0].kubectl('rollout', 'restart', 'deployment/db');
    await peers[0].kubectl('rollout', 'status', 'deployment/db', `--timeout=${patienceMs}ms`);
  }

  const kinds = {
    "the primary's copy is rolled back": ({ primary }) => rollBack([primary]),
    'two copies are rolled back': ({ replica }) => rollBack(peers.filter((peer) => peer !== replica)),
    "the primary's copy is damaged, and all hosts lose power": ({ primary }) =>
      whileDamaged(primary, () => whileOff(peers, () => undefined)),
    "the primary's copy is damaged, and a replica reboots": ({ primary, replica }) =>
      whileDamaged(primary, async () => {
        await whileOff([replica], goesOn);
        await until('three good copies', async () => (await database.volume()).health === 'Healthy', patienceMs);
        assert(isRepaired(replica), 'the damage has reached the replica');
        await cluster.shoal('volume', 'compare', 'data-db-0');
      }),
    'a copy is damaged, and the copies are compared': () =>
      whileDamaged(pick(peers), () =>
        cluster
          .shoal('volume', 'compare', 'data-db-0')
          .then(({ stderr }) => assert(stderr.includes('is being repaired'), stderr)),
      ),
    'the hosts reboot in turn': rebootInTurn,
    "a replica's address changes": ({ replica }) =>
      readdress(replica, replica.ip.replace(/\d+$/, '99')).then(() => readdress(replica, replica.ip)),
    'the database is updated': update,
    'the writer is killed': async ({ user }) => signal(user, 'writer-*', 'SIGKILL'),
    'the front is killed': async ({ user }) => signal(user, 'front', 'SIGKILL'),
    "a replica's store is killed": async ({ replica }) => signal(replica, 'store', 'SIGKILL'),
    "the primary's store is killed": async ({ primary }) => signal(primary, 'store', 'SIGKILL'),
    "the database's peer is killed and restarted": ({ user }) => user.stop('SIGKILL').then(() => user.start()),
    'a replica is cut off': ({ replica }) => cut(replica),
    "the database's host is cut off": ({ user }) => cut(user),
    "a replica's host is paused": ({ replica }) => pause(replica),
    "the database's host is paused": ({ user }) => pause(user),
    'a disk is full': ({ user, replica }) => fillDisk(pick([user, replica])),
    'a replica loses power': ({ replica }) => whileOff([replica], goesOn),
    "the database's host loses power": ({ user }) => whileOff([user], goesOn),
    'all hosts lose power': () => whileOff(peers, () => undefined),
    'the source of a resync loses power': ({ primary, replica }) =>
      duringResync(replica, () => whileOff([primary], () => undefined)),
    'the target of a resync loses power': ({ replica }) =>
      duringResync(replica, () => whileOff([replica], () => undefined)),
  };
  const shuffled = () =>
    Object.keys(kinds)
      .map((kind) => [random(), kind])
      .sort(([a], [b]) => a - b)
      .map(([, kind]) => kind);
  const order = Array.from({ length: Math.ceil(count / Object.keys(kinds).length) }, shuffled)
    .flat()
    .slice(0, count);
  return order.map((kind) => async () => {
    const { attachedTo, primary: primaryName } = await until('the volume', () => database.volume(), patienceMs);
    const [user, primary] = [attachedTo, primaryName].map((node) => peers.find(({ name }) => name === node));
    await kinds[kind]({ user, primary, replica: pick(peers.filter((peer) => peer !== user && peer !== primary)) });
    // What was committed just before the fault must not pass for recovery.
    await sleep(500);
    return kind;
  });
}
