// The faults of the replicated volume's trial. Each one mends what it broke, and returns a description of itself.

import { execFileSync, spawnSync } from 'node:child_process';
import { existsSync, globSync, readFileSync, rmSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { createHash } from 'node:crypto';
import { send } from '../../../runtime/host/proc.ts';
import { stopReplicatedVolumes } from '../../../runtime/storage/replicated.ts';
import { runDirectory } from '../../../runtime/storage/replicated/paths.ts';
import { until } from '../../e2e/cluster.ts';
import { killProcessesOf, processesOf } from './power.ts';

/** Every kind occurs before any is repeated, in an order and on hosts that the seed decides. */
export function createFaults({ cluster: { peers }, database, load, disks, patienceMs }, seed, count) {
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
  async function powerOn(hosts) {
    for (const peer of hosts) {
      // What a reboot does to mounts, loop devices and /run.
      await stopReplicatedVolumes(homeOf(peer), () => undefined);
      rmSync(runDirectory(homeOf(peer)), { recursive: true, force: true });
      await until(`the disk of ${peer.name}`, () => disks.get(peer).powerOn() ?? true, 30_000);
      peer.heal();
    }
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

  const kinds = {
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
