// How long `shoal rehearse` takes, and how its predictions compare with three real hosts (needs root and Docker).

import { createInterface } from 'node:readline';
import type { Readable } from 'node:stream';
import { setTimeout as sleep } from 'node:timers/promises';
import { rehearse } from '../sim/index.ts';
import type { Rehearsal } from '../sim/index.ts';
import { textTable } from '../sim/scenario/output/table.ts';
import { verdict } from '../sim/rehearse/report.ts';
import { busybox } from '../test/docker.ts';
import { shoalCommand, startHostCluster } from '../test/e2e/host-cluster.ts';
import type { HostCluster, HostPeer } from '../test/e2e/host-cluster.ts';

type Manifest = { apiVersion: string; kind: string; metadata: object; spec: object };

const observeMs = 35_000;

/** With `data`, a StatefulSet with a local volume. */
function application(name: string, replicas: number, startSeconds: number, data: boolean, placement = {}): Manifest {
  const labels = { app: name, suite: 'rehearse' };
  const container = {
    name,
    image: busybox,
    command: ['sh', '-c', `trap exit TERM; sleep ${startSeconds}; httpd -f -p 8080 & wait`],
    resources: { requests: { cpu: '50m', memory: '64Mi' } },
    readinessProbe: { tcpSocket: { port: 8080 }, periodSeconds: 1 },
    volumeMounts: data ? [{ name: 'data', mountPath: '/data' }] : [],
  };
  const claim = {
    storageClassName: 'local',
    accessModes: ['ReadWriteOnce'],
    resources: { requests: { storage: '1Mi' } },
  };
  return {
    apiVersion: 'apps/v1',
    kind: data ? 'StatefulSet' : 'Deployment',
    metadata: { name },
    spec: {
      replicas,
      selector: { matchLabels: labels },
      template: { metadata: { labels }, spec: { containers: [container], ...placement } },
      ...(data ? { volumeClaimTemplates: [{ metadata: { name: 'data' }, spec: claim }] } : {}),
    },
  };
}

export async function benchRehearse(): Promise<void> {
  for (const [count, fixes] of [
    [10, false],
    [100, false],
    [100, true],
  ] as const) {
    const manifests = Array.from({ length: 4 * count }, (_, i) => application(`app-${i}`, 5, 0, i === 0));
    const startedMs = performance.now(),
      before = process.cpuUsage();
    const { trials, applications } = await rehearse(
      { nodes: [{ count, zones: ['a', 'b', 'c'] }], manifests },
      { fixes },
    );
    const { user, system } = process.cpuUsage(before);
    const pods = applications.reduce((sum, { ready }) => sum + ready, 0);
    console.log(
      `${count} nodes, ${pods} pods, ${trials.length} failures${fixes ? ', with the search for fixes' : ''}:` +
        ` ${((performance.now() - startedMs) / 1000).toFixed(1)} s, ${((user + system) / 1e6).toFixed(1)} s of CPU time`,
    );
  }
}

export async function benchPrediction(): Promise<void> {
  const cluster = await startHostCluster({ lans: [0, 0, 0] });
  const prefer = (host: string): object => {
    const preference = { matchExpressions: [{ key: 'kubernetes.io/hostname', operator: 'In', values: [host] }] };
    return {
      affinity: { nodeAffinity: { preferredDuringSchedulingIgnoredDuringExecution: [{ weight: 100, preference }] } },
    };
  };
  try {
    const first = cluster.peer(1),
      second = cluster.peer(2),
      third = cluster.peer(3);
    await first.apply(
      application('web', 3, 2, false),
      application('db', 1, 2, true, prefer(first.name)),
      application('api', 1, 6, false, prefer(first.name)),
      application('cache', 1, 3, false, prefer(third.name)),
    );
    await compare(cluster, third, 'is drained', () => second.kubectl('drain', third.name));
    await second.kubectl('uncordon', third.name);
    await compare(cluster, first, 'fails', async () => first.cut());
  } finally {
    await cluster.close();
  }
}

async function compare(
  cluster: HostCluster,
  victim: HostPeer,
  what: string,
  fail: () => Promise<unknown>,
): Promise<void> {
  const witness = cluster.peer(2);
  await cluster.readyPods('suite=rehearse', 6);
  const watch = watchReadiness(witness, victim);
  const { stdout, stderr } = await witness.run([
    ...shoalCommand,
    'rehearse',
    '--kubeconfig',
    witness.kubeconfig,
    '--no-fixes',
    '-o',
    'json',
  ]);
  if (stdout === '') throw new Error(stderr);
  const { applications, trials } = JSON.parse(stdout) as Rehearsal;
  const title = `${victim.name} ${what}`;
  const startedMs = performance.now();
  await Promise.all([fail(), sleep(observeMs)]);
  watch.stop();
  // kubectl takes a moment before it evicts anything.
  const lossMs = what === 'fails' ? startedMs : (watch.firstEvictionMs ?? startedMs);
  const rows = applications.map(({ id, name, replicas, startup }) => {
    const readyAt = [...watch.readyElsewhereMs].filter(([pod]) => pod.startsWith(`${name}-`)).map(([, ms]) => ms);
    const kept = readyAt.filter((ms) => ms < startedMs).length;
    const endMs = readyAt[kept === 0 ? 0 : replicas - 1];
    const lasting =
      endMs === undefined ? `still after ${observeMs / 1000} s` : `for ${((endMs - lossMs) / 1000).toFixed(1)} s`;
    return [
      name,
      `${startup.seconds} s ${startup.source}`,
      verdict(trials.find(({ failure }) => failure.title === title)?.outcomes[id]),
      kept === replicas ? 'stays up' : `${kept === 0 ? 'down' : 'degraded'} ${lasting}`,
    ];
  });
  console.log(`\n${title}\n${textTable([['application', 'start-up', 'predicted', 'observed'], ...rows])}`);
}

interface Readiness {
  /** When each pod that is not on the victim was first seen ready, in that order. */
  readonly readyElsewhereMs: Map<string, number>;
  firstEvictionMs?: number;
  stop(): void;
}

function watchReadiness(witness: HostPeer, victim: HostPeer): Readiness {
  const fields = [
    '.metadata.name',
    '.spec.nodeName',
    '.status.conditions[?(@.type=="Ready")].status',
    '.metadata.deletionTimestamp',
  ];
  const template = `${fields.map((field) => `{${field}}`).join(',')}{"\\n"}`;
  const child = witness.spawn([
    'kubectl',
    '--kubeconfig',
    witness.kubeconfig,
    'get',
    'pods',
    '-w',
    '-o',
    `jsonpath=${template}`,
  ]);
  const seen: Readiness = { readyElsewhereMs: new Map(), stop: () => child.kill() };
  createInterface(child.stdout as Readable).on('line', (line) => {
    const [pod = '', node, ready, deleted] = line.split(',');
    if (deleted) seen.firstEvictionMs ??= performance.now();
    if (ready === 'True' && node !== victim.name && !seen.readyElsewhereMs.has(pod)) {
      seen.readyElsewhereMs.set(pod, performance.now());
    }
  });
  return seen;
}
