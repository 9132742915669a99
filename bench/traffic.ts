// What clients of two applications see while a cluster of three hosts is maintained, damaged or upgraded.
// Needs root and Docker. Hosts 1 and 2 share a LAN, and host 3 is reached through VXLAN.
// Half of the requests go from outside to host 2's node ports, and half from host 2 to the cluster IPs.

import { setTimeout as sleep } from 'node:timers/promises';
import { until } from '../test/e2e/cluster.ts';
import { patienceMs, printLogs, startHostCluster } from '../test/e2e/host-cluster.ts';
import type { HostCluster, HostPeer } from '../test/e2e/host-cluster.ts';
import { count, printTable } from './figures.ts';
import { answerTimeoutMs, startLoad } from './traffic-load.ts';
import type { Sample } from './traffic-load.ts';

const apps = [
  { app: 'shop', clusterIP: '10.96.0.20', nodePort: 30001 }, { app: 'payroll', clusterIP: '10.96.0.21', nodePort: 30002 },
];
const lans = [0, 0, 1], steadyMs = 5_000, cutMs = 8_000;
export const web = { name: 'web', image: 'shoal.dev/hello:1' };
const readinessProbe = { tcpSocket: { port: 8080 }, periodSeconds: 1 };
const graceful = { containers: [{ ...web, readinessProbe, lifecycle: { preStop: { sleep: { seconds: 3 } } } }] };

type Phases = Readonly<Record<string, () => Promise<unknown>>>;

export async function benchTraffic(): Promise<void> {
  const cluster = await startHostCluster({ lans, inMemory: true });
  const first = cluster.peer(1), second = cluster.peer(2), third = cluster.peer(3);
  await measure('Two applications on three hosts, 200 requests a second', cluster, graceful, {
    'steady': () => sleep(steadyMs),
    'host 1 (the leader) cut off': () => cutOff(first),
    'host 1 back': () => heal(cluster, first),
    'restart of the peer on host 2': () => restart(second, 'SIGTERM'),
    'kill -9 and restart of that peer': () => restart(second, 'SIGKILL'),
    'drain of host 3': async () => {
      await first.kubectl('drain', third.name);
      await settled(cluster);
      await first.kubectl('uncordon', third.name);
    },
    'rolling update, preStop 3 s': () => rollOut(cluster),
    'host 3 cut off': () => cutOff(third),
  });
}

/** Closes the cluster. */
export async function measure(title: string, cluster: HostCluster, podSpec: object, phases: Phases): Promise<void> {
  const samples: Sample[] = [], stops: (() => void)[] = [];
  const spans: { name: string; fromMs: number; untilMs: number }[] = [];
  try {
    await cluster.peer(1).apply(...manifests(podSpec));
    await settled(cluster);
    const entry = cluster.peer(2);
    stops.push(
      startLoad(cluster.router, apps.map(({ app, nodePort }) => ({ app, host: entry.ip, port: nodePort })), samples),
      startLoad(entry, apps.map(({ app, clusterIP }) => ({ app, host: clusterIP, port: 80 })), samples),
    );
    await until('the load to start', () => samples.length > 400, patienceMs);
    for (const [name, act] of Object.entries(phases)) {
      const fromMs = Date.now();
      await act();
      spans.push({ name, fromMs, untilMs: Date.now() });
    }
    await sleep(answerTimeoutMs);
  } catch (error) {
    printLogs(cluster.peers);
    throw error;
  } finally {
    for (const stop of stops) stop();
    const rows = spans.map(({ name, fromMs, untilMs }) =>
      [name, ...summary(samples.filter(({ startMs }) => startMs >= fromMs && startMs < untilMs))]);
    printTable(title, ['event', 'requests', 'wrong', 'failed', 'failing for (s)', 'errors'], rows);
    await cluster.close();
  }
}

function summary(samples: readonly Sample[]): readonly string[] {
  const wrong = samples.filter(({ outcome }) => outcome === 'wrong');
  const failed = samples.filter(({ outcome }) => outcome !== 'ok' && outcome !== 'wrong');
  const times = failed.map(({ startMs }) => startMs);
  const seconds = failed.length === 0 ? '-' : ((Math.max(...times) - Math.min(...times)) / 1000).toFixed(1);
  const errors = [...new Set(failed.map(({ outcome }) => outcome))].join(', ');
  return [count(samples.length), count(wrong.length), count(failed.length), seconds, errors];
}

function manifests(podSpec: object): readonly object[] {
  return apps.flatMap(({ app, clusterIP, nodePort }) => {
    const metadata = { name: app }, labels = { app }, selector = { matchLabels: labels };
    const template = { metadata: { labels }, spec: podSpec };
    const ports = [{ port: 80, targetPort: 8080, nodePort }];
    return [
      { apiVersion: 'apps/v1', kind: 'Deployment', metadata, spec: { replicas: 3, selector, template } },
      { apiVersion: 'v1', kind: 'Service', metadata, spec: { type: 'NodePort', selector: labels, clusterIP, ports } },
    ];
  });
}

function settled(cluster: HostCluster): Promise<unknown> {
  return cluster.readyPods('app', apps.length * 3);
}

export async function rollOut(cluster: HostCluster): Promise<void> {
  await cluster.peer(1).kubectl('rollout', 'restart', 'deployment');
  for (const { app } of apps) await cluster.peer(1).kubectl('rollout', 'status', `deployment/${app}`);
  await settled(cluster);
}

async function restart(peer: HostPeer, signal: NodeJS.Signals): Promise<void> {
  await peer.stop(signal);
  await peer.start();
  await sleep(steadyMs);
}

async function cutOff(peer: HostPeer): Promise<void> {
  const pods = await peer.kubectl('get', 'pods', '-o', 'name', `--field-selector=spec.nodeName=${peer.name}`);
  if (pods === '') throw new Error(`${peer.name} runs no pods, so cutting it off would show nothing`);
  peer.cut();
  await sleep(cutMs);
}

async function heal(cluster: HostCluster, peer: HostPeer): Promise<void> {
  peer.heal();
  await cluster.peer(2).kubectl('wait', '--for=condition=Ready', `node/${peer.name}`, `--timeout=${patienceMs}ms`);
  await settled(cluster);
}
