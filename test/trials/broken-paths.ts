// Breaks pod traffic between three live hosts in several ways. Every peer must name each fault within 15 s, and once
// any peer has, no request through a healthy node may fail. Arguments select faults by name.
// Needs root and Docker.

import { setTimeout as sleep } from 'node:timers/promises';
import type { PeerStatus } from '../../actors/member/status/status.ts';
import { count, printTable } from '../../bench/figures.ts';
import { assert } from '../../cluster/assert.ts';
import { until } from '../e2e/cluster.ts';
import { patienceMs, startHostCluster } from '../e2e/host-cluster.ts';
import type { HostPeer } from '../e2e/host-cluster.ts';
import { insidePod } from '../e2e/three-hosts/fixtures.ts';
import { web } from './load/applications.ts';
import { answerTimeoutMs, startLoad } from './load/traffic-load.ts';
import type { Sample } from './load/traffic-load.ts';
import { runTrial } from './runner/trial.ts';

interface Fault {
  /** What `shoal status` must say. */
  readonly named: RegExp;
  readonly healthy: readonly HostPeer[];
  /** No request may fail at any time, and no node may skip another. */
  readonly harmless?: boolean;
  set(on: boolean): Promise<unknown>;
}

const namedWithinMs = 15_000,
  observeMs = 10_000;
const app = 'shop',
  clusterIP = '10.96.0.20',
  nodePort = 30001;

// The default backend would route around a broken pair.
const cluster = await startHostCluster({ lans: [0, 0, 0], inMemory: true, flags: ['--pod-network', 'auto'] });
const { peers, router } = cluster;

const faults: Readonly<Record<string, (leader: HostPeer, a: HostPeer, b: HostPeer) => Fault>> = {
  'follower-follower': (_, a, b) => partition(a, b),
  'leader-follower': (leader, a) => partition(leader, a),
  'forward-chain': (leader, a, b) => ({
    named: new RegExp(b.name),
    healthy: [leader, a],
    set: forwardChain(b, 'policy drop; ct state established accept'),
  }),
  'probes-only': (_, a) => ({
    named: /drops only the probes/,
    healthy: peers,
    harmless: true,
    set: forwardChain(a, 'udp dport 61000-61999 drop; tcp dport 8473 drop'),
  }),
};

/** The switch passes nothing between two isolated ports. */
function partition(a: HostPeer, b: HostPeer): Fault {
  const isolate = ({ name }: HostPeer, on: boolean): Promise<string> =>
    router.ok(['ip', 'link', 'set', name, 'type', 'bridge_slave', 'isolated', on ? 'on' : 'off']);
  return {
    named: new RegExp(`${a.name} .* ${b.name}|${b.name} .* ${a.name}`),
    healthy: peers,
    set: (on) => Promise.all([isolate(a, on), isolate(b, on)]),
  };
}

function forwardChain(host: HostPeer, rules: string): Fault['set'] {
  const table = `table inet firewall { chain forward { type filter hook forward priority 0; ${rules}; }; }`;
  return (on) => host.ok(['nft', '-f', '-'], on ? table : 'delete table inet firewall');
}

const statusOf = async (peer: HostPeer): Promise<PeerStatus> =>
  JSON.parse(await peer.kubectl('get', '--raw', '/shoal/v1/status')) as PeerStatus;
const brokenPaths = async (peer: HostPeer): Promise<string> =>
  (await statusOf(peer)).problems
    .filter(({ reason }) => reason === 'BrokenPath')
    .map(({ message }) => message)
    .join('\n');

async function whenStatus(peer: HostPeer, matches: (text: string) => boolean): Promise<number> {
  await until(
    `the status of ${peer.name}`,
    async () => matches(await brokenPaths(peer)) || sleep(500, false),
    patienceMs,
  );
  return Date.now();
}

/** Load from outside on the healthy nodes' ports, and from a pod on one of them to the cluster IP. */
async function startLoads(healthy: readonly HostPeer[], samples: Sample[]): Promise<readonly (() => void)[]> {
  const client = healthy.at(-1),
    pods = await cluster.readyPods('app', peers.length);
  assert(client !== undefined, 'no host is healthy');
  const pod = await insidePod(
    cluster,
    pods.find(({ spec }) => spec.nodeName === client.name),
  );
  return [
    startLoad(
      router,
      healthy.map(({ ip }) => ({ app, host: ip, port: nodePort })),
      samples,
    ),
    startLoad({ ...client, spawn: pod.spawn }, [{ app, host: clusterIP, port: 80 }], samples),
  ];
}

async function inject(
  name: string,
  fault: Fault,
): Promise<{ readonly row: readonly string[]; readonly held: boolean }> {
  const samples: Sample[] = [],
    stops = await startLoads(fault.healthy, samples);
  const logged = peers.map((peer) => peer.log().length);
  try {
    await until('the load to start', () => samples.length > 400, patienceMs);
    const beganMs = Date.now();
    await fault.set(true);
    const namedMs = await Promise.all(peers.map((peer) => whenStatus(peer, (text) => fault.named.test(text))));
    await sleep(observeMs);
    const endMs = Date.now();
    await sleep(answerTimeoutMs);
    console.log(
      `\n${name}:\n${await brokenPaths(cluster.peer(1))}\n${await cluster.peer(1).kubectl('get', 'nodes').catch(String)}`,
    );
    for (const [at, peer] of peers.entries()) console.log(peer.log().slice(logged[at]).trimEnd());
    const during = samples.filter(({ startMs }) => startMs >= beganMs && startMs < endMs);
    const firstMs = Math.min(...namedMs),
      lastMs = Math.max(...namedMs);
    const judged = during.filter(({ startMs }) => fault.harmless === true || startMs >= firstMs);
    const failed = (some: readonly Sample[]): readonly Sample[] => some.filter(({ outcome }) => outcome !== 'ok');
    const seconds = (ms: number | undefined): string => (ms === undefined ? '-' : ((ms - beganMs) / 1000).toFixed(1));
    const lastFailureMs = failed(during)
      .map(({ startMs }) => startMs)
      .sort((a, b) => a - b)
      .at(-1);
    return {
      row: [
        name,
        seconds(firstMs),
        seconds(lastMs),
        count(failed(during).length),
        seconds(lastFailureMs),
        `${failed(judged).length} of ${count(judged.length)}`,
      ],
      held: failed(judged).length === 0 && (fault.harmless === true || lastMs - beganMs <= namedWithinMs),
    };
  } finally {
    for (const stop of stops) stop();
    await fault.set(false);
    await Promise.all(peers.map((peer) => whenStatus(peer, (text) => text === '')));
  }
}

const chosen = process.argv.slice(2),
  results = [];
const trial = {
  cluster,
  report() {
    const head = ['fault', 'first named (s)', 'named by all (s)', 'failed', 'last failure (s)', 'failed once named'];
    printTable(
      'Broken paths',
      head,
      results.map(({ row }) => row),
    );
  },
};

await runTrial(trial, async () => {
  const labels = { app },
    metadata = { name: app },
    ports = [{ port: 80, targetPort: 8080, nodePort }];
  const template = { metadata: { labels }, spec: { containers: [web] } };
  await cluster
    .peer(1)
    .apply(
      { apiVersion: 'apps/v1', kind: 'DaemonSet', metadata, spec: { selector: { matchLabels: labels }, template } },
      { apiVersion: 'v1', kind: 'Service', metadata, spec: { type: 'NodePort', selector: labels, clusterIP, ports } },
    );
  for (const [name, create] of Object.entries(faults).filter(
    ([each]) => chosen.length === 0 || chosen.includes(each),
  )) {
    const leads = (await statusOf(cluster.peer(1))).members.find(({ leader }) => leader)?.name;
    const [leader, a, b] = peers.toSorted((x, y) => Number(y.name === leads) - Number(x.name === leads));
    assert(leader !== undefined && a !== undefined && b !== undefined, 'a host is missing');
    results.push(await inject(name, create(leader, a, b)));
  }
});
assert(results.length > 0, `no such fault; choose from ${Object.keys(faults).join(', ')}`);
assert(
  results.every(({ held }) => held),
  'a fault was named late, or a request failed after it was',
);
