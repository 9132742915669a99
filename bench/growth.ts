// `npm run bench growth`: how time and memory grow from 10,000 to 100,000 pods that are created, bound and listed.
// One peer does all the work. The cluster grows with the pods, and each application spreads over the zones.
// `SHOAL_BENCH_PODS` sets the larger size.

import { startCluster } from '../test/e2e/cluster.ts';
import type { TestPeer } from '../test/e2e/cluster.ts';
import { count, median, printTable, sizeFrom, spread } from './figures.ts';
import { openApi } from './kubernetes/api.ts';
import type { Api } from './kubernetes/api.ts';
import { withFakeNodes, zoneLabel } from './kubernetes/fake-nodes.ts';
import { createAndBind, listAll } from './pod-load.ts';
import { cpuMs, residentBytes } from './process.ts';

type Figures = Map<string, number>;

const roundCount = 3,
  podsPerNode = 50,
  applications = 50,
  clients = 128;

export async function benchGrowth(): Promise<void> {
  const most = sizeFrom('SHOAL_BENCH_PODS', 100_000),
    tenth = Math.ceil(most / 10);
  const rounds: (readonly [small: Figures, large: Figures])[] = [];
  for (let round = 0; round < roundCount; round += 1)
    rounds.push([await inNewCluster(tenth), await inNewCluster(most)]);
  const rows = [...(rounds[0]?.[0].keys() ?? [])].map((name) => {
    const pairs = rounds.map(([small, large]) => ({ before: small.get(name) ?? 0, after: large.get(name) ?? 0 }));
    return [
      name,
      count(median(pairs.map(({ before }) => before))),
      count(median(pairs.map(({ after }) => after))),
      spread(
        pairs.map(({ before, after }) => after / before),
        (growth) => growth.toFixed(1),
      ),
    ];
  });
  printTable(
    'Ten times the pods on ten times the nodes',
    ['pods', count(tenth), count(most), 'growth: median (min to max)'],
    rows,
  );
}

async function inNewCluster(pods: number): Promise<Figures> {
  const cluster = await startCluster({ peers: 1, runtime: 'process' }),
    peer = cluster.peer(1);
  try {
    const api = await openApi(peer.kubeconfig);
    return await withFakeNodes(api, Math.ceil(pods / podsPerNode), () => measure(api, peer, pods), {
      keep: true,
    }).finally(api.close);
  } finally {
    await cluster.close();
  }
}

async function measure(api: Api, peer: TestPeer, pods: number): Promise<Figures> {
  const figures: Figures = new Map();
  const cpu = (): number => cpuMs(peer.pid()) ?? 0,
    megabytes = (): number => (residentBytes(peer.pid()) ?? 0) / 2 ** 20;
  const emptyMegabytes = megabytes();
  for (const [name, work] of [
    ['create and bind', () => createAndBind(api, pods, clients, podOf)],
    ['list', () => listAll(api, pods)],
  ] as const) {
    const startMs = performance.now(),
      startCpuMs = cpu();
    await work();
    figures.set(`${name}, ms`, performance.now() - startMs).set(`${name}, CPU ms`, cpu() - startCpuMs);
  }
  return figures.set('added resident MB', megabytes() - emptyMegabytes);
}

function podOf(n: number): object {
  const labels = { app: `app-${n % applications}` },
    requests = { cpu: '100m', memory: '128Mi' };
  const spec = {
    containers: [{ name: 'main', image: 'shoal.dev/none:1', resources: { requests } }],
    topologySpreadConstraints: [
      {
        topologyKey: zoneLabel,
        maxSkew: 1,
        whenUnsatisfiable: 'DoNotSchedule',
        labelSelector: { matchLabels: labels },
      },
    ],
  };
  return { apiVersion: 'v1', kind: 'Pod', metadata: { name: `pod-${n}`, labels }, spec };
}
