// Objects that release 0.1.0 stored lack later defaults. They must stay writable, and start no rollout.
// Each line of the data holds a manifest, and what that release's API stored when it was applied.

import { readFileSync } from 'node:fs';
import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { get } from '../../../../cluster/state/query.ts';
import { createApiWorld } from './api-world.ts';
import { exactMaxRevision, exactRevisionOf } from '../../../../actors/leader/controllers/deployment/history.ts';
import { statefulSet } from '../../../../cluster/api/resources/apps.ts';
import { createKubeletWorld } from '../../actors/agents/kubelet-world.ts';
import { createCluster } from '../../actors/leader/controllers/workload-world.ts';

const lines = readFileSync(new URL('../../../data/objects-0.1.0.jsonl', import.meta.url), 'utf8')
  .trim()
  .split('\n');
const records = lines.map((line) => JSON.parse(line));
const named = (name) => records.find(({ key }) => key.endsWith(`/${name}`));

function send(world, path, { method, type, body }) {
  const headers = { 'content-type': `application/${type}` };
  return world.ask({ method, path, query: 'fieldManager=user', headers, body: Buffer.from(JSON.stringify(body)) })
    .response;
}

for (const { key, path, manifest, stored } of records) {
  const writes = {
    labelled: { method: 'PATCH', type: 'merge-patch+json', body: { metadata: { labels: { a: 'b' } } } },
    'applied again': { method: 'PATCH', type: 'apply-patch+yaml', body: manifest },
    // A Job's manifest lacks the generated selector, which is immutable.
    ...(manifest.kind !== 'Job' && { replaced: { method: 'PUT', type: 'json', body: manifest } }),
  };
  for (const [name, write] of Object.entries(writes)) {
    test(`${key} can be ${name}`, () => {
      const world = createApiWorld();
      send(world, '/api/v1/namespaces', { method: 'POST', type: 'json', body: { metadata: { name: 'default' } } });
      assert.ok(world.write([{ op: 'create', key, object: stored }]).outcome.ok);
      const { status, body } = send(world, path, write);
      assert.is(status, 200, Buffer.from(body).toString());
      const { spec, metadata } = get(world.state(), key);
      for (const field of ['template', 'volumes', 'clusterIP', 'ports']) {
        assert.equal(spec[field], stored.spec[field], field);
      }
      if (name === 'labelled') assert.is(metadata.generation, stored.metadata.generation);
    });
  }
}

test('a new StatefulSet is refused for what an old one may keep', () => {
  const fields = statefulSet
    .validate(named('invalid.now').stored, null)
    .map(({ field }) => field)
    .join();
  for (const field of [
    'metadata.name',
    'serviceName',
    'maxUnavailable',
    'volumes[1].name',
    'volumeClaimTemplates[0]',
  ]) {
    assert.match(fields, field);
  }
});

test('the leader acts on all of them, and an invalid one can be deleted', () => {
  const cluster = createCluster();
  const ops = records
    .filter(({ stored }) => stored.kind !== 'Service')
    .map(({ key, stored }) => ({ op: 'create', key, object: stored }));
  assert.ok(cluster.world.write(ops).ok);
  cluster.kubelet(3);
  assert.is(cluster.get('deployments', 'web').status.readyReplicas, 1);
  const sets = cluster.all('replicasets');
  assert.equal([sets.map(exactRevisionOf), exactMaxRevision(sets)], [[1n], 1n]);
  cluster.remove('sts', 'invalid.now', { foreground: true });
  cluster.kubelet(2);
  assert.equal(cluster.names('sts'), ['web']);
});

test('a hook without a command fails its container, not the peer', () => {
  const world = createKubeletWorld(),
    { key, stored } = named('empty-hooks');
  world.startPeer();
  world.write([{ op: 'create', key, object: { ...stored, spec: { ...stored.spec, nodeName: 'n1' } } }]);
  world.run(5_000);
  assert.match(world.story().join(), 'FailedPostStartHook');
});

test.run();
