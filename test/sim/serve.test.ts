// `sim serve` as a user runs it, and the views of a served cluster that `sim operator` gives an operator.

import { execFile, spawn } from 'node:child_process';
import { once } from 'node:events';
import { existsSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:https';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { json } from 'node:stream/consumers';
import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { contentsOf } from '../../cluster/state/state.ts';
import { openClient } from '../../runtime/client/requests.ts';
import { loadScenario } from '../../sim/scenario/file/load.ts';
import { createCredentials, saveKubeconfig } from '../../sim/serve/credentials.ts';
import { openGateway } from '../../sim/serve/gateway.ts';
import { withLiveCluster } from '../../sim/serve/live.ts';
import { createTap } from '../../sim/operator/tap.ts';

const folder = mkdtempSync(join(tmpdir(), 'shoal-serve-')),
  kubeconfig = join(folder, 'kubeconfig');
test.after(() => rmSync(folder, { recursive: true, force: true }));

const sim = (...args) =>
  new Promise((done) => {
    execFile(process.execPath, ['sim/main.ts', ...args, '--kubeconfig', kubeconfig], (error, out, err) =>
      done({ status: error?.code ?? 0, text: out + err }),
    );
  });

test('a served cluster takes faults, skips time, and removes its kubeconfig when it stops', async () => {
  const server = spawn(process.execPath, ['sim/main.ts', 'serve', '--kubeconfig', kubeconfig], {
    stdio: ['ignore', 'pipe', 'inherit'],
  });
  const exited = once(server, 'exit');
  try {
    assert.match(
      String(await Promise.race([once(server.stdout, 'data'), exited])),
      /3 nodes at https:\/\/127\.0\.0\.1:/,
    );
    const client = openClient({ kubeconfig });
    const readiness = async () =>
      (await client.json('GET', '/api/v1/nodes/node-2')).status.conditions.find(({ type }) => type === 'Ready').status;
    assert.is(await readiness(), 'True');
    assert.match(
      (await sim('inject', 'kill', 'node', 'node-2', '--for', '10m')).text,
      'Injected: kill node node-2, for 600 s',
    );
    assert.match((await sim('skip', '1m')).text, 'Skipped 60 s');
    assert.is(await readiness(), 'Unknown');
    await client.json('POST', '/shoal/v1/sim/heal');
    await client.json('POST', '/shoal/v1/sim/skip', { duration: '1m' });
    assert.is(await readiness(), 'True');
    const refusal = await client.send('POST', '/shoal/v1/sim/inject', { kill: 'node nine' });
    assert.equal(
      [refusal.status, JSON.parse(refusal.body).message],
      [400, 'there is no node "nine"; choose from node-1, node-2, node-3'],
    );
  } finally {
    server.kill('SIGINT');
  }
  assert.equal(await exited, [0, null]);
  assert.not.ok(existsSync(kubeconfig));
});

test('without controllers, objects stay as envtest leaves them, and a local webhook is called', async () => {
  const { authority, serving } = await createCredentials();
  const webhook = createServer(serving, async (request, response) => {
    const {
      apiVersion,
      kind,
      request: { uid, name },
    } = await json(request);
    response.setHeader('content-type', 'application/json');
    response.end(
      JSON.stringify({ apiVersion, kind, response: { uid, allowed: false, status: { message: `not ${name}` } } }),
    );
  });
  await once(webhook.listen(0, '127.0.0.1').unref(), 'listening');
  const server = spawn(process.execPath, ['sim/main.ts', 'serve', '--no-controllers', '--kubeconfig', kubeconfig], {
    stdio: ['ignore', 'pipe', 'inherit'],
  });
  const exited = once(server, 'exit');
  try {
    assert.match(String(await Promise.race([once(server.stdout, 'data'), exited])), 'without controllers or nodes');
    const client = openClient({ kubeconfig }),
      pods = '/api/v1/namespaces/default/pods',
      definitions = '/apis/apiextensions.k8s.io/v1/customresourcedefinitions';
    const names = async (path) => (await client.json('GET', path)).items.map(({ metadata }) => metadata.name);
    const spec = { containers: [{ name: 'c', image: 'i' }] },
      labels = { app: 'web' };
    await client.json('POST', '/apis/apps/v1/namespaces/default/deployments', {
      metadata: { name: 'web' },
      spec: { selector: { matchLabels: labels }, template: { metadata: { labels }, spec } },
    });
    const ownerReferences = [{ apiVersion: 'v1', kind: 'ConfigMap', name: 'gone', uid: 'gone' }];
    await client.json('POST', pods, { metadata: { name: 'orphan', ownerReferences }, spec });
    await client.json('PUT', `${pods}/orphan`, { metadata: { name: 'orphan', ownerReferences, labels }, spec });
    await client.json('POST', '/api/v1/nodes', { metadata: { name: 'mine' } });
    await client.json('POST', '/api/v1/namespaces', { metadata: { name: 'ending' } });
    await client.json('DELETE', '/api/v1/namespaces/ending');
    await client.json('POST', definitions, {
      metadata: { name: 'things.example.test' },
      spec: {
        group: 'example.test',
        scope: 'Cluster',
        names: { kind: 'Thing', plural: 'things' },
        versions: [{ name: 'v1', served: true, storage: true, schema: { openAPIV3Schema: { type: 'object' } } }],
      },
    });
    await client.json('POST', '/shoal/v1/sim/skip', { duration: '10m' });
    const pod = await client.json('GET', `${pods}/orphan`);
    assert.equal(
      {
        pods: await names(pods),
        pod: [pod.status, pod.spec.serviceAccountName, pod.spec.volumes],
        nodes: await names('/api/v1/nodes'),
        taints: (await client.json('GET', '/api/v1/nodes/mine')).spec.taints,
        accounts: await names('/api/v1/serviceaccounts'),
        namespace: (await client.json('GET', '/api/v1/namespaces/ending')).status.phase,
        things: await names('/apis/example.test/v1/things'),
      },
      {
        pods: ['orphan'],
        pod: [{ phase: 'Pending', qosClass: 'BestEffort' }, undefined, undefined],
        nodes: ['mine'],
        taints: [{ key: 'node.kubernetes.io/not-ready', effect: 'NoSchedule' }],
        accounts: [],
        namespace: 'Terminating',
        things: [],
      },
    );
    await client.json('POST', '/apis/admissionregistration.k8s.io/v1/validatingwebhookconfigurations', {
      metadata: { name: 'local' },
      webhooks: [
        {
          name: 'local.example.test',
          clientConfig: { url: `https://127.0.0.1:${webhook.address().port}/`, caBundle: btoa(authority.cert) },
          rules: [{ apiGroups: [''], apiVersions: ['v1'], resources: ['pods'], operations: ['CREATE'] }],
          admissionReviewVersions: ['v1'],
          sideEffects: 'None',
        },
      ],
    });
    assert.match(
      (await client.send('POST', pods, { metadata: { name: 'late' }, spec })).body,
      'denied the request: not late',
    );
  } finally {
    server.kill('SIGINT');
  }
  await exited;
  assert.match((await sim('serve', 'scenario.yaml', '--no-controllers')).text, 'leave out the scenario');
});

test("another cluster's kubeconfig is not overwritten", async () => {
  writeFileSync(kubeconfig, 'current-context: production\n');
  const { status, text } = await sim('serve');
  assert.equal([status, readFileSync(kubeconfig, 'utf8')], [2, 'current-context: production\n']);
  assert.match(text, "is not a simulated cluster's");
});

test('only reads that allow it are stale, and a stalled watch catches up or expires', async () => {
  const credentials = await createCredentials(),
    path = '/api/v1/namespaces/default/configmaps?labelSelector=test';
  await withLiveCluster(await loadScenario({ nodes: [{ count: 1 }] }), { credentials }, async (cluster, pace) => {
    const write = (size) =>
      cluster.client.apply({
        apiVersion: 'v1',
        kind: 'ConfigMap',
        metadata: { name: 'a', labels: { test: '' } },
        data: { size },
      });
    pace.start(1);
    const tap = createTap(cluster, { request() {}, writes: () => null, refused() {}, wrote: () => true });
    const gateway = await openGateway(cluster, pace, { credentials, intercept: tap.intercept });
    try {
      saveKubeconfig(kubeconfig, credentials, gateway.url);
      const client = openClient({ kubeconfig });
      const sizeAt = async (query) => (await client.json('GET', path + query)).items[0].data.size;
      await write('old');
      tap.stall('core/configmaps', contentsOf(cluster.state()));
      await write('new');
      assert.equal([await sizeAt('&resourceVersion=0'), await sizeAt('')], ['old', 'new']);

      const watch = (await client.stream(`${path}&watch=true&resourceVersion=0`))[Symbol.asyncIterator]();
      const next = async () => JSON.parse(String((await watch.next()).value)).object;
      assert.is((await next()).data.size, 'old');
      tap.resume('catch-up');
      assert.is((await next()).data.size, 'new');
      tap.stall('core/configmaps');
      await write('missed');
      tap.resume('expire');
      assert.is((await next()).code, 410);
    } finally {
      await gateway.close();
    }
  });
});

test.run();
