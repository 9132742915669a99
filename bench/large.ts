// `npm run bench large`: three members take 150,000 pods on 5,000 fake nodes, while a real worker follows them and a
// client times single-object calls through each member in turn. `SHOAL_BENCH_PODS` sets the size.

import { setTimeout as sleep } from 'node:timers/promises';
import { formatAddress } from '../cluster/objects/values/ipv4.ts';
import { startCluster, until } from '../test/e2e/cluster.ts';
import type { Cluster, TestPeer } from '../test/e2e/cluster.ts';
import { count, percentile, printTable, sizeFrom } from './figures.ts';
import { openApi } from './kubernetes/api.ts';
import type { Api } from './kubernetes/api.ts';
import { fakeNodeLabels, withFakeNodes } from './kubernetes/fake-nodes.ts';
import { inParallel } from './kubernetes/workload.ts';
import { createAndBind, listAll, podsPath } from './pod-load.ts';
import { cpuMs, residentBytes } from './process.ts';

const namespace = '/api/v1/namespaces/default',
  configMaps = `${namespace}/configmaps`;
const podsPerNode = 30,
  podsPerApplication = 250,
  applicationsPerService = 10;
const clients = 64,
  probeEveryMs = 50,
  restMs = 10_000;

export async function benchLarge(): Promise<void> {
  const total = sizeFrom('SHOAL_BENCH_PODS', 150_000),
    nodes = Math.ceil(total / podsPerNode);
  const cluster = await startCluster({ peers: 3, runtime: 'process' }),
    apis: Api[] = [];
  try {
    const members = [...cluster.peers],
      worker = await cluster.joinWorker();
    await until(
      'three voters',
      async () => (await members[0]?.status())?.members.filter(({ voter }) => voter).length === 3,
      60_000,
    );
    for (const { kubeconfig } of members) apis.push(await openApi(kubeconfig));
    const api = apis[members.indexOf(await cluster.leader(members))] as Api,
      firstTerm = await termOf(cluster);
    const meter = startMeter(apis, members, worker);
    await withFakeNodes(
      api,
      nodes,
      async () => {
        meter.endPhase(`register ${count(nodes)} nodes`);
        await createServices(api, total);
        await createAndBind(api, total, clients, podOf);
        meter.endPhase(`create and bind ${count(total)} pods`);
        await inParallel(total, clients, (n) =>
          api.call('PATCH', `${podsPath}/pod-${n}/status`, { status: runningStatus(n) }),
        );
        meter.endPhase('report them running');
        await listAll(api, total);
        meter.endPhase('list them');
        await sleep(restMs);
        meter.endPhase('rest');
      },
      { keep: true },
    ).finally(meter.stop);
    const ready = (await cluster.peer(1).api.nodes()).filter((node) => node.ready === 'True').length;
    console.log(
      `  elections: ${(await termOf(cluster)) - firstTerm}; Ready nodes: ${count(ready)} of ${count(nodes + cluster.peers.length)}`,
    );
  } finally {
    for (const api of apis) api.close();
    await cluster.close();
  }
}

const termOf = async (cluster: Cluster): Promise<number> => (await cluster.peer(1).status())?.term ?? NaN;

interface Meter {
  endPhase(name: string): void;
  /** Prints the figures. */
  stop(): Promise<void>;
}

/** Calls start on a schedule, whether or not earlier ones have been answered, so a stall counts for its whole length. */
function startMeter(apis: readonly Api[], members: readonly TestPeer[], worker: TestPeer): Meter {
  const megabytes = (peer: TestPeer): number => (residentBytes(peer.pid()) ?? NaN) / 2 ** 20;
  const cpuSeconds = (): number => members.reduce((sum, peer) => sum + (cpuMs(peer.pid()) ?? NaN), 0) / 1_000;
  const rows: string[][] = [],
    all: number[] = [],
    pending = new Set<Promise<void>>();
  const failures: string[] = [];
  let turn = 0,
    phaseFrom = 0,
    memberMost = 0,
    workerMost = 0,
    startMs = performance.now(),
    startCpu = cpuSeconds();

  async function probe(api: Api, name: string): Promise<void> {
    const calls = [
      () => api.call('POST', configMaps, { apiVersion: 'v1', kind: 'ConfigMap', metadata: { name } }),
      () => api.call('GET', `${configMaps}/${name}`),
      () => api.call('PATCH', `${configMaps}/${name}`, { data: { key: 'value' } }),
      () => api.call('DELETE', `${configMaps}/${name}`),
    ];
    for (const call of calls) {
      const sentMs = performance.now();
      const failure = await call().then(() => null, String);
      all.push(failure === null ? performance.now() - sentMs : Infinity);
      if (failure !== null) return void failures.push(failure);
    }
  }

  const timer = setInterval(() => {
    turn += 1;
    const done: Promise<void> = probe(apis[turn % apis.length] as Api, `probe-${turn}`).finally(() =>
      pending.delete(done),
    );
    pending.add(done);
    memberMost = Math.max(memberMost, ...members.map(megabytes));
    workerMost = Math.max(workerMost, megabytes(worker));
  }, probeEveryMs);

  function latencies(times: readonly number[]): string[] {
    const sorted = times.toSorted((a, b) => a - b);
    return [count(sorted.length), ...[50, 99, 100].map((p) => count(percentile(sorted, p)))];
  }

  return {
    endPhase(name) {
      rows.push([
        name,
        count((performance.now() - startMs) / 1_000),
        count(cpuSeconds() - startCpu),
        ...latencies(all.slice(phaseFrom)),
        count(memberMost),
        count(workerMost),
      ]);
      console.log(`  ${name} (${rows.at(-1)?.[1]} s, p99 ${rows.at(-1)?.[5]} ms)`);
      [phaseFrom, memberMost, workerMost, startMs, startCpu] = [all.length, 0, 0, performance.now(), cpuSeconds()];
    },
    async stop() {
      clearInterval(timer);
      await Promise.all(pending);
      printTable(
        'Three members and a worker',
        ['', 's', 'CPU s', 'calls', 'p50 ms', 'p99 ms', 'max ms', 'member MB', 'worker MB'],
        [...rows, ['all', '', '', ...latencies(all), '', '']],
      );
      console.log(`  failed calls: ${failures.length}${failures.length === 0 ? '' : `; the first: ${failures[0]}`}`);
    },
  };
}

async function createServices(api: Api, total: number): Promise<void> {
  for (let app = 0; app * podsPerApplication < total; app += applicationsPerService) {
    const spec = { selector: { app: `app-${app}` }, ports: [{ port: 80 }] };
    await api.call('POST', `${namespace}/services`, {
      apiVersion: 'v1',
      kind: 'Service',
      metadata: { name: `app-${app}` },
      spec,
    });
  }
}

function podOf(n: number): object {
  const labels = { app: `app-${Math.floor(n / podsPerApplication)}` },
    requests = { cpu: '100m', memory: '128Mi' };
  const spec = {
    nodeSelector: fakeNodeLabels,
    containers: [{ name: 'main', image: 'shoal.dev/none:1', resources: { requests } }],
  };
  return { apiVersion: 'v1', kind: 'Pod', metadata: { name: `pod-${n}`, labels }, spec };
}

/** What a kubelet would report. Nothing connects to these addresses. */
function runningStatus(n: number): object {
  const now = new Date().toISOString().replace(/\.\d+/, ''),
    podIP = formatAddress(100 * 2 ** 24 + 64 * 2 ** 16 + n);
  const conditions = ['PodScheduled', 'Initialized', 'PodReadyToStartContainers', 'ContainersReady', 'Ready'].map(
    (type) => ({ type, status: 'True', lastTransitionTime: now }),
  );
  const container = {
    name: 'main',
    image: 'shoal.dev/none:1',
    imageID: '',
    containerID: `fake://${String(n).padStart(64, '0')}`,
    ready: true,
    started: true,
    restartCount: 0,
    state: { running: { startedAt: now } },
  };
  return {
    phase: 'Running',
    podIP,
    podIPs: [{ ip: podIP }],
    startTime: now,
    conditions,
    containerStatuses: [container],
  };
}
