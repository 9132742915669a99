// A real worker beside one member: what it runs and what it holds, a restart alone, its revocation and its promotion.

import { copyFileSync, existsSync, readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { freePorts } from '../ports.ts';
import { openDisk } from '../../runtime/replication/disk.ts';
import { clientOf, connectClient, readCredentials } from './client.ts';
import { clusterTests, shoalCommand, until } from './cluster.ts';
import type { TestPeer } from './cluster.ts';
import { fetchPage, helloImage, paths, readyPods } from './workloads.ts';

const on = clusterTests(test, { peers: 1, runtime: 'process' }),
  patienceMs = 60_000;
const base64 = (text: string): string => Buffer.from(text).toString('base64');
const secrets = { own: 'for the pod on the worker', foreign: 'for nobody on the worker' };
let member: TestPeer, worker: TestPeer, kubeletUrl: string, podIP: string;

const shoal = (...args: string[]) => shoalCommand(...args, '--kubeconfig', member.kubeconfig);
const workerKubeconfig = (): string => join(worker.dir, 'worker.kubeconfig');
/** A rotation replaces the kubeconfig. */
const api = () => connectClient(member.kubeconfig);
const inPod = (script: string): Promise<string> =>
  member.kubectlOk('exec', 'app', '-c', 'shell', '--', 'sh', '-c', script);

async function runPod() {
  await api().json('POST', paths.pods, {
    apiVersion: 'v1',
    kind: 'Pod',
    metadata: { name: 'app', labels: { app: 'app' } },
    spec: {
      nodeSelector: { 'shoal.dev/worker': 'true' },
      terminationGracePeriodSeconds: 0,
      containers: [
        { name: 'page', image: helloImage },
        {
          name: 'shell',
          image: 'shoal.dev/host',
          command: ['sh', '-c', 'echo "$OWN"; exec sleep 600'],
          env: [{ name: 'OWN', valueFrom: { secretKeyRef: { name: 'own', key: 'value' } } }],
        },
      ],
    },
  });
  // A container counts as running while its shell has yet to become the program.
  await until('its program', () => podProcesses().length > 0, patienceMs);
  return until('the pod', async () => (await readyPods(api(), 'app=app'))[0], patienceMs);
}

on('a worker runs a pod, with logs and exec, and its certificate allows little', async (cluster) => {
  member = cluster.peer(1);
  const [kubeletPort] = await freePorts(1, member.hostIP);
  worker = await cluster.joinWorker('--kubelet-port', String(kubeletPort));
  kubeletUrl = `https://${worker.hostIP}:${kubeletPort}`;
  for (const [name, value] of Object.entries(secrets))
    await member.kubectlOk('create', 'secret', 'generic', name, `--from-literal=value=${value}`);
  await runPod();
  assert.is((await inPod('echo $OWN')).trim(), secrets.own);
  assert.is((await member.kubectlOk('logs', 'app', '-c', 'shell')).trim(), secrets.own);
  assert.match((await shoal('status')).stdout, /peer-2 +Ready +alive +peer-1/);
  assert.match((await shoalCommand('status', '--dir', worker.dir)).stdout, 'peer-2 is a worker, and its node is Ready');

  const asWorker = connectClient(workerKubeconfig());
  for (const path of ['/api/v1/namespaces/default/secrets/foreign', '/api/v1/nodes/peer-1', '/shoal/v1/backup']) {
    assert.is((await asWorker.send('GET', path)).status, 403, path);
  }
  assert.is((await asWorker.send('POST', '/shoal/v1/leave', { name: 'peer-1' })).status, 403);
  assert.is((await asWorker.send('POST', '/shoal/v1/promote', { name: 'peer-2' })).status, 403);
});

on('its kubelet port asks a member who may read, also after a rotation', async () => {
  const scrape = async (tls: object) =>
    clientOf(kubeletUrl, { ca: readCredentials(member.kubeconfig).ca, ...tls }).send('GET', '/metrics/resource');
  const asAdmin = () => scrape(readCredentials(member.kubeconfig));
  assert.match((await asAdmin()).body, 'pod="app"');
  assert.is((await scrape({})).status, 401);
  assert.is((await scrape(readCredentials(workerKubeconfig()))).status, 401);
  assert.is((await shoal('certs', 'rotate', '--grace', '0s')).code, 0);
  await until('a scrape under the new CA', async () => (await asAdmin()).status === 200, patienceMs);
});

on('its disk holds no other Secret and no key of the cluster', async () => {
  [
    {
      status: { podIP },
    },
  ] = await api().pods('app=app');
  await worker.stop();
  await member.stop();
  const [held, all] = await Promise.all([worker, member].map(({ dir }) => contentsOf(dir)));
  const tokenKeys = [...all.matchAll(/secret[^\w-]{1,4}([\w-]{43})(?![\w-])/g)].map(([, key]) => key);
  assert.ok(held.includes(base64(secrets.own)) && tokenKeys.length > 0, 'the search finds what is there');
  for (const secret of [secrets.foreign, readFileSync(join(member.dir, 'tls/ca.key'), 'utf8'), ...tokenKeys]) {
    assert.ok(all.includes(secret) || all.includes(base64(secret)));
    assert.not.ok(held.includes(secret) || held.includes(base64(secret)), secret);
  }
  assert.equal(
    ['kubeconfig', 'tls/ca.key'].filter((file) => existsSync(join(worker.dir, file))),
    [],
  );
});

/** The decrypted log, and all other files. */
async function contentsOf(dir: string): Promise<string> {
  const disk = await openDisk(dir, () => undefined),
    { snapshot, log, facts } = disk.recovery;
  await disk.close();
  const files = readdirSync(dir, { recursive: true, withFileTypes: true }).filter(
    (entry) => entry.isFile() && entry.parentPath !== join(dir, 'log'),
  );
  return [
    snapshot ?? [],
    ...log.entries.map(({ data }) => data),
    JSON.stringify(facts),
    ...files.map((file) => readFileSync(join(file.parentPath, file.name))),
  ]
    .map((bytes) => Buffer.from(bytes).toString('latin1'))
    .join('\n');
}

on('restarted while no member answers, it runs its pod again', async () => {
  assert.is(podProcesses().length, 1);
  for (const pid of podProcesses()) process.kill(pid, 'SIGKILL');
  await worker.start();
  assert.is(await until('the page', () => fetchPage(`http://${podIP}:8080`), patienceMs), 'Hello from app');
  await member.start();
  await until(
    'the restart to be reported',
    async () =>
      (await readyPods(api(), 'app=app'))[0]?.status.containerStatuses.some(({ restartCount }) => restartCount > 0),
    patienceMs,
  );
});

function podProcesses(): number[] {
  return readdirSync('/proc')
    .filter((name) => /^\d+$/.test(name))
    .filter((pid) => {
      try {
        return readFileSync(`/proc/${pid}/cmdline`, 'utf8').startsWith(join(worker.dir, 'runtime', 'tiny\0hello'));
      } catch {
        return false;
      }
    })
    .map(Number);
}

on('leaving revokes its certificate, even once its name is in use again', async (cluster) => {
  const copy = join(cluster.dir, 'copied-kubeconfig');
  await until(
    'its kubeconfig',
    async () => (await connectClient(workerKubeconfig()).send('GET', '/api/v1/nodes/peer-2')).status === 200,
    patienceMs,
  );
  copyFileSync(workerKubeconfig(), copy);
  const left = await shoalCommand('leave', '--yes', '--dir', worker.dir);
  assert.is(left.code, 0, left.stderr);
  await until('it to exit', () => worker.pid() === 0, patienceMs);
  assert.equal(
    ['identity.key', 'worker.kubeconfig', 'log', 'disk.key'].filter((file) => existsSync(join(worker.dir, file))),
    [],
  );
  assert.equal(podProcesses(), []);
  await until('its pod to go', async () => (await api().pods('app=app')).length === 0, patienceMs);
  await worker.join(member, true);
  assert.is((await connectClient(copy).send('GET', '/api/v1/nodes/peer-2')).status, 401);
});

on('promoted, it is a member with the same processes', async () => {
  await runPod();
  const before = podProcesses(),
    promoted = await shoal('role', 'peer-2', 'member', '--yes');
  assert.match(promoted.stdout, 'peer-2 is a member', promoted.stderr);
  await until(
    'its API',
    async () =>
      (await connectClient(worker.kubeconfig).send('GET', '/api/v1/namespaces/default/secrets/foreign')).status === 200,
    patienceMs,
  );
  await until(
    'the label to go',
    async () => (await api().nodes()).every(({ object }) => !('shoal.dev/worker' in object.metadata.labels)),
    patienceMs,
  );
  assert.is((await inPod('echo $OWN')).trim(), secrets.own);
  assert.is(before.length, 1);
  assert.equal(podProcesses(), before);
  assert.not.ok(existsSync(workerKubeconfig()));
});

test.run();
