// Cuts off one of three hosts. When the host returns, a replica must move back to it without any request failing.
// Then the peers restart with the example scheduling policy make-room.mts, which must move pods to fit a large one.
// Needs root and Docker.

import { join } from 'node:path';
import * as assert from 'uvu/assert';
import { requestOf } from '../../cluster/objects/kinds/requests.ts';
import { busybox } from '../docker.ts';
import { until } from '../e2e/cluster.ts';
import { patienceMs, shoalCommand, startHostCluster } from '../e2e/host-cluster.ts';
import { runTrial } from './runner/trial.ts';

const container = {
  name: 'web',
  image: busybox,
  command: ['sh', '-c', 'mkdir /www; hostname >/www/index.html; exec httpd -f -p 8080 -h /www'],
  readinessProbe: { tcpSocket: { port: 8080 }, periodSeconds: 1, timeoutSeconds: 5 },
};

function deployment(name, replicas, cpuMilli = 0) {
  const labels = { app: name };
  const containers = [{ ...container, resources: { requests: { cpu: `${Math.round(cpuMilli)}m` } } }];
  const template = { metadata: { labels }, spec: { terminationGracePeriodSeconds: 5, containers } };
  const spec = { replicas, selector: { matchLabels: labels }, template };
  return { apiVersion: 'apps/v1', kind: 'Deployment', metadata: { name }, spec };
}

const objects = [
  deployment('web', 3),
  {
    apiVersion: 'v1',
    kind: 'Service',
    metadata: { name: 'web' },
    spec: { selector: { app: 'web' }, ports: [{ port: 8080 }] },
  },
];

/**
 * A script that requests a URL on a new connection 20 times a second until `file` exists, then prints a count of each
 * response.
 */
const visitor = `
  const [url, file] = process.argv.slice(1);
  const answers = {};
  while (!fs.existsSync(file)) {
    const request = fetch(url, { headers: { connection: 'close' }, signal: AbortSignal.timeout(5000) });
    const answer = await request.then((response) => response.text()).catch(() => 'failed');
    answers[answer.trim()] = (answers[answer.trim()] ?? 0) + 1;
    await new Promise((resolve) => setTimeout(resolve, 50));
  }
  console.log(JSON.stringify(answers));`;

const cluster = await startHostCluster({ lans: [0, 0, 0], inMemory: true });
await runTrial({ cluster }, async () => {
  const first = cluster.peer(1);
  const lost = cluster.peer(3);
  const nodesUsed = async () => new Set((await cluster.readyPods('app=web', 3)).map(({ spec }) => spec.nodeName)).size;
  await first.apply(...objects);
  assert.is(await nodesUsed(), 3);
  const status = async () => JSON.parse(await first.kubectl('get', '--raw', '/shoal/v1/status'));
  await until('three voters', async () => (await status()).survives === 1, patienceMs);

  lost.cut();
  await until('the failover', async () => /Terminating/.test(await first.kubectl('get', 'pods')), patienceMs);
  lost.heal();
  const returnedMs = Date.now();
  assert.is(await nodesUsed(), 2);

  const address = await first.kubectl('get', 'service', 'web', '-o', 'jsonpath={.spec.clusterIP}');
  const done = `${first.dir}/done`;
  const visits = first.ok([process.execPath, '--input-type=module', '-e', visitor, `http://${address}:8080/`, done]);
  try {
    await until('the replica to return', async () => (await nodesUsed()) === 3, 2 * patienceMs);
  } finally {
    await first.ok(['touch', done]);
  }
  const answers = JSON.parse(await visits);
  console.log(`The move was complete ${Math.round((Date.now() - returnedMs) / 1000)} s after the return.`, answers);
  assert.is(answers.failed, undefined);
  assert.is(Object.keys(answers).length, 4);
  assert.match(await first.kubectl('get', 'events'), 'to spread replicas over nodes');

  const policy = join(import.meta.dirname, '../../examples/policies/make-room.mts');
  for (const peer of cluster.peers) {
    await peer.stop();
    await peer.start([...shoalCommand, 'start', '--scheduler-policy', policy]);
  }
  await first.kubectl('wait', 'nodes', '--all', '--for', 'condition=Ready', '--timeout', `${patienceMs}ms`);
  const cpu = await first.kubectl('get', 'node', first.name, '-o', 'jsonpath={.status.allocatable.cpu}');
  const { cpuMilli } = requestOf({ spec: { containers: [{ resources: { requests: { cpu } } }] } });
  await first.apply(deployment('small', 3, 0.3 * cpuMilli));
  await cluster.readyPods('app=small', 3);
  await first.apply(deployment('large', 1, 0.8 * cpuMilli));
  await cluster.readyPods('app in (small, large)', 4);
  const moves = await first.kubectl('get', 'events', '--field-selector', 'reason=Rebalanced');
  console.log(moves);
  assert.match(moves, 'as the scheduling policy proposed');
});
