// Cuts off one of three hosts. After its return it must get its replica back, with no failed request.

import * as assert from 'uvu/assert';
import { busybox } from '../docker.ts';
import { until } from '../e2e/cluster.ts';
import { patienceMs, startHostCluster } from '../e2e/host-cluster.ts';

const labels = { app: 'web' };
const container = {
  name: 'web',
  image: busybox,
  command: ['sh', '-c', 'mkdir /www; hostname >/www/index.html; exec httpd -f -p 8080 -h /www'],
  readinessProbe: { tcpSocket: { port: 8080 }, periodSeconds: 1, timeoutSeconds: 5 },
};
const template = { metadata: { labels }, spec: { terminationGracePeriodSeconds: 5, containers: [container] } };
const objects = [
  {
    apiVersion: 'apps/v1',
    kind: 'Deployment',
    metadata: { name: 'web' },
    spec: { replicas: 3, selector: { matchLabels: labels }, template },
  },
  { apiVersion: 'v1', kind: 'Service', metadata: { name: 'web' }, spec: { selector: labels, ports: [{ port: 8080 }] } },
];

/** Asks on a new connection 20 times a second until the file exists, and prints how often it got each answer. */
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
try {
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
} finally {
  await cluster.close();
}
