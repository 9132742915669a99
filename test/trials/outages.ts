// Which pods survive a restart, a pause, a staggered cold start and a dead host, on three hosts. Needs root and Docker.

import { readFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { assert } from '../../cluster/assert.ts';
import { busybox } from '../docker.ts';
import { until } from '../e2e/cluster.ts';
import { patienceMs, startHostCluster } from '../e2e/host-cluster.ts';
import type { HostCluster, HostPeer } from '../e2e/host-cluster.ts';
import { ms } from '../../bench/figures.ts';
import { runTrial } from './runner/trial.ts';

const spec = {
  terminationGracePeriodSeconds: 1,
  containers: [{ name: 'app', image: busybox, command: ['sleep', '3600'] }],
};

async function main(): Promise<void> {
  const cluster = await startHostCluster({ lans: [0, 0, 0], inMemory: true });
  const [first, second, third] = [cluster.peer(1), cluster.peer(2), cluster.peer(3)];
  await runTrial({ cluster }, async () => {
    await deploy(cluster);
    await countSurvivors(cluster, 'clean stop for 20 s', async () => {
      await third.stop();
      await sleep(20_000);
      await third.start();
    });
    await countSurvivors(cluster, 'all peers killed, one back 30 s late', async () => {
      await Promise.all(cluster.peers.map((peer) => peer.stop('SIGKILL')));
      await Promise.all([first.start(), second.start()]);
      await sleep(30_000);
      await third.start();
    });
    await countSurvivors(cluster, 'pause of 15 s', () => pause(third, 15_000), { replicasMayMove: true });
    await timeFailover(cluster, second);
  });
}

/** One bare pod and one replica on each host. */
function deploy(cluster: HostCluster): Promise<string> {
  const labels = { app: 'web' };
  const barePods = cluster.peers.map(({ name }) => ({
    apiVersion: 'v1',
    kind: 'Pod',
    metadata: { name, labels: { app: 'bare' } },
    spec: { ...spec, nodeName: name },
  }));
  return cluster
    .peer(1)
    .apply(...barePods, {
      apiVersion: 'apps/v1',
      kind: 'Deployment',
      metadata: { name: 'web' },
      spec: { replicas: 3, selector: { matchLabels: labels }, template: { metadata: { labels }, spec } },
    });
}

async function countSurvivors(
  cluster: HostCluster,
  title: string,
  outage: () => Promise<void>,
  { replicasMayMove = false } = {},
): Promise<void> {
  const before = new Set((await cluster.readyPods('app', 6)).map(({ metadata }) => metadata.uid));
  await outage();
  const kept = (await cluster.readyPods('app', 6)).filter(({ metadata }) => before.has(metadata.uid));
  const bare = kept.filter(({ metadata }) => metadata.ownerReferences === undefined).length;
  console.log(`${title}: kept ${bare} of 3 bare pods and ${kept.length - bare} of 3 replicas`);
  assert(bare === 3 && (replicasMayMove || kept.length === 6), `${title}: pods were lost`);
}

async function pause(peer: HostPeer, forMs: number): Promise<void> {
  const pid = Number.parseInt(readFileSync(join(dirname(peer.kubeconfig), 'pid'), 'utf8'), 10);
  process.kill(pid, 'SIGSTOP');
  await sleep(forMs);
  process.kill(pid, 'SIGCONT');
}

async function timeFailover(cluster: HostCluster, victim: HostPeer): Promise<void> {
  const elsewhere = ['get', 'pods', '-l', 'app=web', '--field-selector', `spec.nodeName!=${victim.name}`];
  const startMs = performance.now();
  victim.cut();
  await until(
    'three replicas on the other hosts',
    async () => (await cluster.peer(1).kubectl(...elsewhere)).match(/ 1\/1 +Running /g)?.length === 3,
    patienceMs,
  );
  console.log(`host cut off: all replicas ready elsewhere after ${ms(performance.now() - startMs)} ms`);
}

await main();
