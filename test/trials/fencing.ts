// Fenced failover on three hosts with Docker. A pod appends to one shared file every 50 ms, while its
// node is cut off, its peer killed, or its peer paused. No line of an old pod may follow a line of its replacement.
// Needs root and Docker.

import { readFileSync, rmSync } from 'node:fs';
import { uptime } from 'node:os';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { fenceAnnotation } from '../../cluster/objects/records/nodes/fencing.ts';
import { createNetworkIdentity } from '../../runtime/replication/libp2p/identity.ts';
import { watchdogDir } from '../../runtime/engines/watchdog.ts';
import { busybox } from '../docker.ts';
import { until } from '../e2e/cluster.ts';
import { patienceMs, startHostCluster } from '../e2e/host-cluster.ts';
import type { HostCluster, HostPeer } from '../e2e/host-cluster.ts';
import { printTable, sizeFrom } from '../../bench/figures.ts';
import { runTrial } from './runner/trial.ts';

/** `run` is drawn when the container starts. All hosts share one kernel, and so one uptime. */
interface Line {
  readonly run: string;
  readonly node: string;
  readonly seconds: number;
}
interface Fault {
  begin(peer: HostPeer): unknown;
  end(peer: HostPeer): unknown;
}

const writer = `trap '' TERM; read run < /proc/sys/kernel/random/uuid
  while :; do read now _ < /proc/uptime; echo "$run $NODE $now" >> /shared/record; /bin/busybox usleep 50000; done`;

function signal(peer: HostPeer, name: NodeJS.Signals, ...pidFiles: readonly string[]): void {
  for (const file of pidFiles) process.kill(Number(readFileSync(join(peer.dir, file), 'utf8')), name);
}

const pausing = (...pidFiles: readonly string[]): Fault => ({
  begin: (peer) => signal(peer, 'SIGSTOP', ...pidFiles),
  end: (peer) => signal(peer, 'SIGCONT', ...pidFiles),
});

const faults: Readonly<Record<string, Fault>> = {
  'node cut off': { begin: (peer) => peer.cut(), end: (peer) => peer.heal() },
  'peer killed': { begin: (peer) => peer.stop('SIGKILL'), end: (peer) => peer.start() },
  'peer paused': pausing('shoal/pid'),
  'peer and dockerd paused': pausing('shoal/pid', 'docker.pid'),
};

async function main(): Promise<void> {
  const leaseSeconds = sizeFrom('SHOAL_LEASE_SECONDS', 15);
  const cluster = await startHostCluster({ lans: [0, 0, 0], inMemory: true });
  let owners: string[] = [];
  const trial = {
    cluster,
    async beforeClose() {
      owners = await Promise.all(cluster.peers.map(({ dir }) => createNetworkIdentity(join(dir, 'shoal'))));
    },
    afterClose() {
      for (const owner of owners) rmSync(watchdogDir('', owner), { recursive: true, force: true });
    },
  };
  await runTrial(trial, async () => {
    await cluster.peer(1).apply(statefulSet(cluster.router.dir, leaseSeconds));
    await settled(cluster);
    const rows: string[][] = [];
    for (const [name, fault] of Object.entries(faults)) rows.push([name, ...(await failOver(cluster, fault))]);
    printTable(
      `Fenced failover with a lease of ${leaseSeconds} s, in seconds after the fault`,
      ['fault', 'old pod stopped', 'new pod started'],
      rows,
    );
    await restartPeer(cluster, leaseSeconds);
    const lines = readRecord(cluster);
    const turns = lines.filter(({ run }, n) => run !== lines[n - 1]?.run).map(({ run }) => run);
    if (new Set(turns).size !== turns.length) throw new Error('two containers wrote at the same time');
    console.log(`  ${lines.length} lines from ${turns.length} containers, with no overlap`);
  });
}

async function failOver(cluster: HostCluster, fault: Fault): Promise<string[]> {
  const { peer } = currentWriter(cluster),
    faultSeconds = uptime();
  await fault.begin(peer);
  const isReplacement = ({ node, seconds }: Line): boolean => node !== peer.name && seconds > faultSeconds;
  const look = async (): Promise<Line | undefined> => readRecord(cluster).find(isReplacement) ?? sleep(500, undefined);
  const first = await until('the replacement', look, patienceMs).finally(() => fault.end(peer));
  await settled(cluster);
  const last = readRecord(cluster).findLast(({ node }) => node === peer.name);
  if (last === undefined || last.seconds >= first.seconds)
    throw new Error(`the pod on ${peer.name} outlived its lease`);
  return [last, first].map(({ seconds }) => (seconds - faultSeconds).toFixed(1));
}

async function restartPeer(cluster: HostCluster, leaseSeconds: number): Promise<void> {
  const { peer, run } = currentWriter(cluster),
    killedSeconds = uptime();
  await peer.stop('SIGKILL');
  await peer.start();
  const downSeconds = (uptime() - killedSeconds).toFixed(1);
  await sleep(leaseSeconds * 1000);
  await settled(cluster);
  const fate = currentWriter(cluster).run === run ? 'kept running' : 'was killed';
  console.log(`  peer killed and back after ${downSeconds} s: the container ${fate}`);
}

async function settled(cluster: HostCluster): Promise<void> {
  const waitForNodes = ['wait', '--for=condition=Ready', 'nodes', '--all'];
  await until(
    'all nodes',
    () =>
      cluster
        .peer(1)
        .kubectl(...waitForNodes)
        .then(
          () => true,
          () => false,
        ),
    patienceMs,
  );
  await cluster.readyPods('app=writer', 1);
  const sinceSeconds = uptime();
  await until('a new line', async () => readRecord(cluster).some(({ seconds }) => seconds > sinceSeconds), patienceMs);
}

function currentWriter(cluster: HostCluster): { readonly peer: HostPeer; readonly run: string } {
  const { node = '', run = '' } = readRecord(cluster).at(-1) ?? {};
  return { peer: cluster.peer(Number(node.replace('host-', ''))), run };
}

function readRecord({ router }: HostCluster): Line[] {
  return readFileSync(join(router.dir, 'record'), { encoding: 'utf8', flag: 'a+' })
    .split('\n')
    .slice(0, -1)
    .map((line) => {
      const [run = '', node = '', seconds] = line.split(' ');
      return { run, node, seconds: Number(seconds) };
    });
}

function statefulSet(sharedDir: string, leaseSeconds: number): object {
  const labels = { app: 'writer' };
  const container = {
    name: 'writer',
    image: busybox,
    command: ['sh', '-c', writer],
    env: [{ name: 'NODE', valueFrom: { fieldRef: { fieldPath: 'spec.nodeName' } } }],
    volumeMounts: [{ name: 'shared', mountPath: '/shared' }],
  };
  const template = {
    metadata: { labels, annotations: { [fenceAnnotation]: String(leaseSeconds) } },
    spec: { containers: [container], volumes: [{ name: 'shared', hostPath: { path: sharedDir } }] },
  };
  const spec = { selector: { matchLabels: labels }, template };
  return { apiVersion: 'apps/v1', kind: 'StatefulSet', metadata: { name: 'writer' }, spec };
}

await main();
