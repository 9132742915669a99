// What a client sees of the virtual IP and two load balancers when their holder is cut off, stopped, paused or killed.
// Needs root, Docker and arping.

import { readFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { printTable } from '../../bench/figures.ts';
import { until } from '../e2e/cluster.ts';
import { patienceMs, shoalCommand, startHostCluster } from '../e2e/host-cluster.ts';
import { service, webSpec, workload } from '../e2e/three-hosts/fixtures.ts';
import { runTrial } from './runner/trial.ts';

const virtualIP = '10.88.0.100';
const flags = ['--virtual-ip', virtualIP, '--load-balancer-range', '10.88.0.101-10.88.0.110'];
const cluster = await startHostCluster({ lans: [0, 0, 0], inMemory: true, flags });
const answeredAtMs = new Map(),
  clients = [],
  rows = [];

async function status() {
  const { kubeconfig } = cluster.peer(1);
  return JSON.parse(await cluster.router.ok([...shoalCommand, 'status', '-o', 'json', '--kubeconfig', kubeconfig]));
}

function healthy() {
  return until(
    'a healthy cluster with three addresses',
    async () => {
      const { problems, floatingIPs = [] } = await status();
      return problems.length === 0 && floatingIPs.filter(({ holder }) => holder !== null).length === 3
        ? floatingIPs
        : sleep(1_000, undefined);
    },
    patienceMs,
  );
}

/** One request after another, each with a timeout of one second. */
function startClient(name, expected, ...curlArguments) {
  const loop = 'while :; do curl -sf -m 1 "$@" | grep -q "$0" && echo; sleep 0.1; done';
  const child = cluster.router.spawn(['sh', '-c', loop, expected, ...curlArguments]),
    times = [];
  child.stdout.on('data', () => times.push(Date.now()));
  answeredAtMs.set(name, times);
  clients.push(child);
}

/** Notes each client's longest wait, from the fault until a while after `recover`. */
async function measure(title, owner, strike, recover) {
  const { holder } = (await healthy()).find((each) => each.service === owner),
    fromMs = Date.now();
  const victim = cluster.peers.find(({ name }) => name === holder);
  await strike(victim);
  const struckMs = Date.now();
  await sleep(8_000);
  await until(
    `answers after: ${title}`,
    () => [...answeredAtMs.values()].every((times) => times.at(-1) > struckMs + 7_000),
    30_000,
  );
  await recover(victim);
  await sleep(6_000);
  rows.push([
    title,
    ...[...answeredAtMs.values()].map((times) => {
      const marks = [fromMs, ...times.filter((atMs) => atMs > fromMs), Date.now()];
      return (Math.max(...marks.slice(1).map((atMs, at) => atMs - marks[at])) / 1000).toFixed(1);
    }),
  ]);
}

const signal = (peer, name) =>
  process.kill(Number.parseInt(readFileSync(join(dirname(peer.kubeconfig), 'pid'), 'utf8'), 10), name);

const trial = {
  cluster,
  report: () =>
    printTable('longest time between two answers, in seconds', ['the holder', ...answeredAtMs.keys()], rows),
  beforeClose() {
    for (const client of clients) client.kill();
  },
};

await runTrial(trial, async () => {
  await cluster
    .peer(1)
    .apply(
      workload('Deployment', 'hello', { containers: [{ name: 'web', image: 'shoal.dev/hello:1' }] }, { replicas: 3 }),
      service('hello', 'hello', { type: 'LoadBalancer' }, { targetPort: 8080 }),
      workload('DaemonSet', 'httpd', webSpec()),
      service('httpd', 'httpd', { type: 'LoadBalancer', externalTrafficPolicy: 'Local' }),
    );
  await cluster.readyPods('app', 6);
  const addresses = await healthy(),
    addressOf = (name) => addresses.find((each) => each.service === `default/${name}`).ip;
  startClient(
    'API',
    'ok',
    '--cacert',
    join(dirname(cluster.peer(1).kubeconfig), 'tls/ca.crt'),
    `https://${virtualIP}:6443/readyz`,
  );
  startClient('hello', 'Hello from hello-', `http://${addressOf('hello')}/`);
  // With the policy Local, the pod sees the client's own address.
  startClient('httpd (Local)', cluster.router.ip, `http://${addressOf('httpd')}/cgi-bin/from`);
  await until('first answers', () => [...answeredAtMs.values()].every((times) => times.length > 0), 30_000);
  await measure(
    'cable pulled',
    null,
    (peer) => peer.cut(),
    (peer) => peer.heal(),
  );
  await measure(
    'peer stopped',
    null,
    (peer) => peer.stop(),
    (peer) => peer.start(),
  );
  await measure(
    'cable pulled (Local)',
    'default/httpd',
    (peer) => peer.cut(),
    (peer) => peer.heal(),
  );
  await measure(
    'peer paused',
    null,
    (peer) => signal(peer, 'SIGSTOP'),
    (peer) => signal(peer, 'SIGCONT'),
  );
  await measure(
    'peer killed',
    null,
    (peer) => peer.stop('SIGKILL'),
    (peer) => peer.start(),
  );
  await healthy();
  const held = async () =>
    (await Promise.all(cluster.peers.map((peer) => peer.ok(['ip', '-4', 'address'])))).join().match(/eth0:shoal/g);
  await until('one holder for each address', async () => (await held())?.length === 3, 10_000);
});
