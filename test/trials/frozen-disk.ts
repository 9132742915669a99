// Freezes the file system of one peer's data directory while a Deployment rolls out. Every peer must name the disk
// within 15 s, and from then on no request through a healthy node may fail. Arguments: `follower`, `leader`, or both.
// RUNTIME=containerd uses that engine. Needs root and Docker.

import { setTimeout as sleep } from 'node:timers/promises';
import type { PeerStatus } from '../../actors/member/status/status.ts';
import { count, printTable } from '../../bench/figures.ts';
import { assert } from '../../cluster/assert.ts';
import { until } from '../e2e/cluster.ts';
import { patienceMs, startHostCluster } from '../e2e/host-cluster.ts';
import type { HostPeer } from '../e2e/host-cluster.ts';
import { mountDisk } from './hosts/disks.ts';
import { web } from './load/applications.ts';
import { answerTimeoutMs, startLoad } from './load/traffic-load.ts';
import type { Sample } from './load/traffic-load.ts';
import { runTrial } from './runner/trial.ts';

const namedWithinMs = 15_000;
const app = 'shop',
  clusterIP = '10.96.0.20',
  nodePort = 30001,
  replicas = 3;

const disks = new Map<string, ReturnType<typeof mountDisk>>();
const cluster = await startHostCluster({
  lans: [0, 0, 0],
  inMemory: true,
  runtime: process.env.RUNTIME,
  found(first, others, _router, command) {
    for (const peer of [first, ...others]) disks.set(peer.name, mountDisk(peer));
    return first.start(command);
  },
});
const { peers, router } = cluster;

const statusOf = async (peer: HostPeer): Promise<PeerStatus> =>
  JSON.parse(await peer.kubectl('get', '--raw', '/shoal/v1/status', '--request-timeout=5s')) as PeerStatus;

async function whenProblems(peer: HostPeer, matches: (text: string) => boolean): Promise<number> {
  await until(
    `the status of ${peer.name}`,
    async () => matches((await statusOf(peer)).problems.map(({ message }) => message).join('\n')) || sleep(500, false),
    patienceMs,
  );
  return Date.now();
}

/** Writes and reads through the API until told to stop. Failed requests are not repeated. */
async function useApi(peer: HostPeer, samples: Sample[], signal: AbortSignal): Promise<void> {
  while (!signal.aborted) {
    const startMs = Date.now();
    const { code, stderr } = await peer.run([
      'kubectl',
      '--kubeconfig',
      peer.kubeconfig,
      '--request-timeout=10s',
      '--cache-dir',
      `${peer.dir}/kubectl`,
      'annotate',
      '--overwrite',
      `service/${app}`,
      `${peer.name}=${startMs}`,
    ]);
    samples.push({ startMs, outcome: code === 0 ? 'ok' : stderr });
    await sleep(1_000);
  }
}

async function freeze(
  role: string,
  victim: HostPeer,
): Promise<{ readonly row: readonly string[]; readonly held: boolean }> {
  const healthy = peers.filter((peer) => peer !== victim),
    [entry] = healthy,
    disk = disks.get(victim.name);
  assert(entry !== undefined && disk !== undefined, 'a host is missing');
  const viaHealthy: Sample[] = [],
    viaVictim: Sample[] = [],
    api: Sample[] = [],
    writing = new AbortController();
  const logged = peers.map((peer) => peer.log().length);
  const stops = [
    startLoad(
      router,
      healthy.map(({ ip }) => ({ app, host: ip, port: nodePort })),
      viaHealthy,
    ),
    startLoad(router, [{ app, host: victim.ip, port: nodePort }], viaVictim),
    () => writing.abort(),
  ];
  try {
    await until('the load to start', () => viaHealthy.length > 200, patienceMs);
    const writers = Promise.all(healthy.map((peer) => useApi(peer, api, writing.signal)));
    disk.freeze();
    const beganMs = Date.now(),
      named = `${victim.name} is not ready: the disk is failing`;
    const namedMs = await Promise.all(peers.map((peer) => whenProblems(peer, (text) => text.includes(named))));
    const readyz = await victim.run(['kubectl', '--kubeconfig', victim.kubeconfig, 'get', '--raw', '/readyz']);
    assert(
      readyz.stderr.includes('disk failed'),
      `/readyz of ${victim.name} did not fail: ${readyz.stdout}${readyz.stderr}`,
    );
    await entry.kubectl('rollout', 'restart', `deployment/${app}`);
    await entry.kubectl('rollout', 'status', `deployment/${app}`, '--timeout=100s');
    const apiServers = await entry.kubectl(
      'get',
      'endpointslice',
      'kubernetes',
      '-o',
      'jsonpath={.endpoints[*].addresses[0]}',
    );
    assert(!apiServers.split(' ').includes(victim.ip), `${victim.name} is still an endpoint of the API`);
    await sleep(5_000);
    const endMs = Date.now();
    writing.abort();
    await Promise.all([writers, sleep(answerTimeoutMs)]);
    const firstMs = Math.min(...namedMs),
      lastMs = Math.max(...namedMs);
    const judged = (samples: readonly Sample[]): readonly Sample[] =>
      samples.filter(({ startMs }) => startMs >= firstMs && startMs < endMs);
    const failed = (samples: readonly Sample[]): readonly Sample[] =>
      judged(samples).filter(({ outcome }) => outcome !== 'ok');
    const share = (samples: readonly Sample[]): string =>
      `${failed(samples).length} of ${count(judged(samples).length)}`;
    const seconds = (ms: number): string => ((ms - beganMs) / 1000).toFixed(1);
    for (const { startMs, outcome } of failed([...viaHealthy, ...api]).slice(0, 10))
      console.log(`at ${seconds(startMs)} s: ${outcome}`);
    return {
      row: [role, seconds(firstMs), seconds(lastMs), share(viaHealthy), share(api), share(viaVictim)],
      held: lastMs - beganMs <= namedWithinMs && failed([...viaHealthy, ...api]).length === 0,
    };
  } finally {
    for (const stop of stops) stop();
    disk.thaw();
    await Promise.all(peers.map((peer) => whenProblems(peer, (text) => !text.includes(victim.name))));
    for (const [at, peer] of peers.entries()) console.log(peer.log().slice(logged[at]).trimEnd());
  }
}

const roles = process.argv.length > 2 ? process.argv.slice(2) : ['follower', 'leader'],
  results = [];
const trial = {
  cluster,
  report: () =>
    printTable(
      'A frozen disk, and the requests that failed once it was named',
      [
        'disk of',
        'first named (s)',
        'named by all (s)',
        'Service, healthy nodes',
        'API, healthy nodes',
        'Service, frozen node',
      ],
      results.map(({ row }) => row),
    ),
  beforeClose() {
    for (const disk of disks.values()) disk.thaw();
  },
};

await runTrial(trial, async () => {
  assert(
    roles.every((role) => role === 'follower' || role === 'leader'),
    'choose from: follower, leader',
  );
  const labels = { app },
    metadata = { name: app },
    ports = [{ port: 80, targetPort: 8080, nodePort }];
  // As on Kubernetes, a rollout loses no request only if old pods outlive their routes and new ones are probed.
  const container = {
    ...web,
    lifecycle: { preStop: { sleep: { seconds: 3 } } },
    readinessProbe: { tcpSocket: { port: 8080 }, periodSeconds: 1 },
  };
  const template = { metadata: { labels }, spec: { containers: [container] } };
  await cluster
    .peer(1)
    .apply(
      {
        apiVersion: 'apps/v1',
        kind: 'Deployment',
        metadata,
        spec: { replicas, selector: { matchLabels: labels }, template },
      },
      { apiVersion: 'v1', kind: 'Service', metadata, spec: { type: 'NodePort', selector: labels, clusterIP, ports } },
    );
  for (const role of roles) {
    await cluster.readyPods('app', replicas);
    await until(
      'three voters',
      async () => (await statusOf(cluster.peer(1))).survives === 1 || sleep(500, false),
      patienceMs,
    );
    const leads = (await statusOf(cluster.peer(1))).members.find(({ leader }) => leader)?.name;
    const victim = peers.find(({ name }) => (name === leads) === (role === 'leader'));
    assert(victim !== undefined, 'there is no leader');
    results.push(await freeze(role, victim));
  }
});
assert(
  results.every(({ held }) => held),
  'the disk was named late, or a request failed after it was',
);
