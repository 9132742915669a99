// Checks that a busy leader stays leader, and that a lost one is replaced in time. Each part runs on three fresh hosts
// under a write load. Arguments select parts: disk-stalls, slow-network, pod-starts, process-dies, host-silent.
// Needs root and Docker.

import { setTimeout as sleep } from 'node:timers/promises';
import type { PeerStatus } from '../../actors/member/status/status.ts';
import { printTable } from '../../bench/figures.ts';
import { assert, present } from '../../cluster/assert.ts';
import { until } from '../e2e/cluster.ts';
import { patienceMs, printLogs, shoalCommand, startHostCluster } from '../e2e/host-cluster.ts';
import type { HostCluster, HostPeer } from '../e2e/host-cluster.ts';
import { deployment } from '../e2e/workloads.ts';
import { mountDisk } from './hosts/disks.ts';
import { slowLinks } from './hosts/slow-links.ts';
import { longestPauseMs, lostWrites, startWrites } from './load/write-load.ts';
import type { Ack } from './load/write-load.ts';
import { runTrial } from './runner/trial.ts';

interface Stage extends HostCluster {
  readonly acks: readonly Ack[];
  readonly disks: ReadonlyMap<HostPeer, ReturnType<typeof mountDisk>>;
}

interface Part {
  readonly docker?: boolean;
  /** Set for a failover. The other parts allow no election. */
  readonly pauseMsMax?: number;
  /** Returns what it measured. */
  run(stage: Stage): Promise<string>;
}

const stalls = 20,
  stallMs = 1_500,
  slowNetworkMs = 300_000,
  pods = 100,
  failovers = 5;

const parts: Readonly<Record<string, Part>> = {
  'disk-stalls': {
    async run(stage) {
      const leader = await leaderOf(stage),
        followers = stage.peers.filter((peer) => peer !== leader);
      for (let n = 0; n < stalls; n++) {
        const disks = present([stage.peers, followers, [leader]][n % 3], 'a group').map((peer) =>
          present(stage.disks.get(peer), 'a disk'),
        );
        try {
          for (const disk of disks) disk.freeze();
          await sleep(stallMs);
        } finally {
          for (const disk of disks) disk.thaw();
        }
        await sleep(2_000);
      }
      return `${stalls} stalls of all disks, the followers' or the leader's`;
    },
  },
  'slow-network': {
    async run(stage) {
      await slowLinks(stage, 80, 2);
      const [ping] = await Promise.all([
        stage.peer(1).run(['busybox', 'ping', '-q', '-c', '200', stage.peer(2).ip]),
        sleep(slowNetworkMs),
      ]);
      const [, loss, roundTripMs] = /(\d+)% packet loss[^]*= [\d.]+\/(\d+)/.exec(ping.stdout) ?? [];
      assert(
        Number(roundTripMs) >= 80 && Number(loss) > 0,
        `the network was not slowed down:\n${ping.stdout}${ping.stderr}`,
      );
      return `pings took ${roundTripMs} ms; ${loss} % were lost on the way there or back`;
    },
  },
  'pod-starts': {
    docker: true,
    async run(stage) {
      const startMs = Date.now(),
        first = stage.peer(1);
      await first.apply(deployment('many', pods));
      await until(
        `${pods} ready pods`,
        async () => {
          await sleep(2_000);
          return (
            (await first.kubectl('get', 'deployment', 'many', '-o', 'jsonpath={.status.readyReplicas}')) ===
            String(pods)
          );
        },
        10 * patienceMs,
      );
      return `${pods} pods were ready after ${Math.round((Date.now() - startMs) / 1_000)} s`;
    },
  },
  'process-dies': {
    pauseMsMax: 1_500,
    run: (stage) =>
      failOver(
        stage,
        (peer) => peer.stop('SIGKILL'),
        (peer) => peer.start(),
      ),
  },
  'host-silent': {
    pauseMsMax: 3_000,
    run: (stage) =>
      failOver(
        stage,
        (peer) => peer.cut(),
        (peer) => peer.heal(),
      ),
  },
};

const statusOf = async (peer: HostPeer): Promise<PeerStatus> =>
  JSON.parse(await peer.kubectl('get', '--raw', '/shoal/v1/status')) as PeerStatus;

/** Waits until every peer says that the cluster survives a failure. */
async function leaderOf({ peers }: HostCluster): Promise<HostPeer> {
  return until(
    'a healthy cluster',
    async () => {
      const all = await Promise.all(peers.map(statusOf));
      return all.every(({ survives }) => survives === 1)
        ? peers[all.findIndex(({ role }) => role === 'leader')]
        : sleep(500, undefined);
    },
    patienceMs,
  );
}

async function failOver(
  stage: Stage,
  fail: (peer: HostPeer) => unknown,
  repair: (peer: HostPeer) => unknown,
): Promise<string> {
  const pauses: number[] = [];
  for (let n = 0; n < failovers; n++) {
    const leader = await leaderOf(stage),
      from = stage.acks.length;
    await fail(leader);
    await until('writes to resume', () => stage.acks.length > from + 20, patienceMs);
    pauses.push(longestPauseMs(stage.acks, from));
    await repair(leader);
    await sleep(3_000);
  }
  return `pauses of ${pauses.join(', ')} ms`;
}

async function play(
  name: string,
  { docker = false, pauseMsMax, run }: Part,
): Promise<{ row: string[]; held: boolean }> {
  const disks = new Map(),
    acks: Ack[] = [],
    flags = docker ? [] : ['--runtime', 'process'];
  const cluster = await startHostCluster({
    lans: [0, 0, 0],
    docker,
    flags,
    async found(first, others) {
      for (const peer of name === 'disk-stalls' ? [first, ...others] : []) disks.set(peer, mountDisk(peer));
      await first.start([...shoalCommand, 'start', ...flags]);
    },
  });
  const stopWrites = startWrites(cluster, acks);
  return runTrial({ stage: cluster, report: () => printLogs(cluster.peers), beforeClose: stopWrites }, async () => {
    await until('the first writes', () => acks.length > 30, patienceMs);
    const before = await statusOf(await leaderOf(cluster)),
      from = acks.length;
    const note = await run({ ...cluster, acks, disks });
    const leader = await leaderOf(cluster),
      elections = (await statusOf(leader)).term - before.term;
    const pauseMs = longestPauseMs(acks, from),
      lost = await lostWrites(leader, [...acks]);
    return {
      row: [name, String(elections), String(pauseMs), `${lost} of ${acks.length}`, note],
      held: lost === 0 && (pauseMsMax === undefined ? elections === 0 : pauseMs <= pauseMsMax),
    };
  });
}

const chosen = process.argv.length > 2 ? process.argv.slice(2) : Object.keys(parts),
  results = [];
for (const name of chosen)
  assert(name in parts, `no part is named ${name}; choose from ${Object.keys(parts).join(', ')}`);
try {
  for (const name of chosen) results.push(await play(name, present(parts[name], name)));
} finally {
  printTable(
    'Elections',
    ['part', 'elections', 'longest pause (ms)', 'writes lost', 'note'],
    results.map(({ row }) => row),
  );
}
assert(
  results.every(({ held }) => held),
  'there was a needless election, a failover was late, or a write was lost',
);
