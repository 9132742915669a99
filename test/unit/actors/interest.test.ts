// Whom a change is shown to: at random, nobody is left out whom it concerns, and few others are asked.

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { createInterest } from '../../../actors/member/serving/interest.ts';
import type { WatchRequest } from '../../../cluster/protocol/request.ts';
import { createRandom } from '../../../cluster/random.ts';
import { changesSince } from '../../../cluster/state/watch.ts';
import { createApiWorld } from '../cluster/api/api-world.ts';
import { settle } from '../cluster/api/custom-world.ts';

const path = '/api/v1/namespaces/default/pods', headers = { 'content-type': 'application/json' };
const nodes = ['', 'n1', 'n2', 'n3'], labels = ['a', 'b', 'constructor', ''];

function queries(): readonly string[] {
  const byLabel = labels.flatMap((value) =>
    [`labelSelector=app%3D${value}`, `labelSelector=app!%3D${value}`, `labelSelector=app+in+(a,${value})`]);
  const byField = nodes.flatMap((node) => [`fieldSelector=spec.nodeName%3D${node}`,
    `fieldSelector=spec.nodeName!%3D${node}`, `fieldSelector=spec.nodeName%3D${node}&labelSelector=app%3Da`]);
  return ['', 'fieldSelector=metadata.name%3Dp-1', ...byLabel, ...byField];
}

test('at random: a change reaches every watch that has something to say of it', () => {
  const world = createApiWorld(), random = createRandom(7);
  const interest = createInterest<{ watch: WatchRequest }>();
  const send = (method: string, to: string, object: unknown, type = 'application/json'): void => {
    const body = new TextEncoder().encode(JSON.stringify(object));
    world.ask({ method, path: to, headers: { 'content-type': type }, body });
  };
  send('POST', '/api/v1/namespaces', { apiVersion: 'v1', kind: 'Namespace', metadata: { name: 'default' } });
  const open = [...queries().map((query) => ({ path, query })), { path: `${path}/p-2`, query: '' }]
    .map((one) => {
      const answer = world.ask({ method: 'GET', headers, path: one.path, query: `watch=true&${one.query}` });
      if (answer.type !== 'watch') throw new Error(`no watch: ${one.query}`);
      return { watch: answer.watch };
    });
  for (const one of open) interest.add(one);
  const from = world.state().revision;
  for (let step = 0; step < 400; step += 1) {
    const name = `p-${random.below(5)}`, app = labels[random.below(labels.length)];
    const spec = { nodeName: nodes[random.below(nodes.length)], containers: [{ name: 'c', image: 'x:1' }] };
    const metadata = { name, labels: { app } };
    if (random.chance(1, 4)) send('DELETE', `${path}/${name}`, { gracePeriodSeconds: 0 });
    else if (random.chance(1, 2)) send('POST', path, { apiVersion: 'v1', kind: 'Pod', metadata, spec });
    else send('PATCH', `${path}/${name}`, { metadata: { labels: { app } } }, 'application/merge-patch+json');
  }
  const changes = changesSince(world.state(), from, 'core/pods/');
  assert.ok(changes !== 'expired' && changes.length > 100);
  let told = 0, asked = 0;
  for (const change of changes) {
    const found = new Set(interest.concernedBy(change));
    asked += found.size;
    for (const one of open) {
      if (one.watch.encode(change) === '') continue;
      told += 1;
      assert.ok(found.has(one), `${change.type} ${change.key} is not told to ${one.watch.same}`);
    }
  }
  assert.ok(told > changes.length && asked < changes.length * open.length * 0.7, `${asked} for ${told}`);
  for (const one of open) interest.remove(one);
  assert.equal([...interest.of('core/pods/')], []);
});

test('versions of a kind that show one field differently are told apart', () => {
  const world = createApiWorld(), interest = createInterest<{ watch: WatchRequest }>();
  const send = (path: string, object: unknown): void => {
    const body = new TextEncoder().encode(JSON.stringify(object));
    const answer = world.ask({ method: 'POST', path, headers, body });
    assert.is(answer.type === 'response' ? answer.response.status : 0, 201);
  };
  const version = (name: string, color: object): object => ({
    name, served: true, storage: name === 'v1', selectableFields: [{ jsonPath: '.color' }],
    schema: { openAPIV3Schema: { type: 'object', properties: { color: { type: 'string', ...color } } } },
  });
  send('/apis/apiextensions.k8s.io/v1/customresourcedefinitions', {
    apiVersion: 'apiextensions.k8s.io/v1', kind: 'CustomResourceDefinition',
    metadata: { name: 'cars.example.com' },
    spec: {
      group: 'example.com', scope: 'Cluster', names: { plural: 'cars', kind: 'Car' },
      versions: [version('v1', {}), version('v2', { default: 'blue' })],
    },
  });
  settle(world);
  const [, blue] = ['v1', 'v2'].map((name) => {
    const query = 'watch=true&fieldSelector=color%3Dblue';
    const answer = world.ask({ method: 'GET', path: `/apis/example.com/${name}/cars`, headers, query });
    if (answer.type !== 'watch') throw new Error(`no watch of ${name}`);
    const one = { watch: answer.watch };
    interest.add(one);
    return one;
  });
  const from = world.state().revision;
  send('/apis/example.com/v1/cars', { apiVersion: 'example.com/v1', kind: 'Car', metadata: { name: 'a' } });
  const changes = changesSince(world.state(), from, 'example.com/cars/');
  const [change] = changes === 'expired' ? [] : changes;
  assert.ok(change !== undefined && blue !== undefined && blue.watch.encode(change) !== '');
  assert.ok([...interest.concernedBy(change)].includes(blue));
});

test.run();
