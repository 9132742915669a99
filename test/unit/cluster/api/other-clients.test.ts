// What clients other than kubectl rely on: old watch paths, watches of the nodes' Leases, and health as metrics.

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { withWatchParameter } from '../../../../cluster/api/routing/watch-path.ts';
import { wholeBody } from '../../../../cluster/protocol/request.ts';
import { createApiWorld } from './api-world.ts';

test('a deprecated watch path becomes a watch of the same objects', () => {
  const turned = (method, path, query = '') => {
    const request = withWatchParameter({ method, path, query });
    return `${request.path}?${request.query}`;
  };
  assert.is(turned('GET', '/api/v1/watch/namespaces'), '/api/v1/namespaces?watch=1');
  assert.is(
    turned('GET', '/apis/apps/v1/watch/namespaces/a/deployments/b', 'watch=0'),
    '/apis/apps/v1/namespaces/a/deployments/b?watch=1&watch=0',
  );
  for (const path of ['/api/v1/namespaces/watch/pods', '/api/v1/watch', '/api/v1/watch/', '/apis/apps/watch/v1']) {
    assert.is(turned('GET', path), `${path}?`);
  }
  assert.is(turned('DELETE', '/api/v1/watch/namespaces/a'), '/api/v1/watch/namespaces/a?');
});

test("a watch of the nodes' Leases begins with what a list shows, and follows renewals and nodes", () => {
  const world = createApiWorld();
  const addNode = (name) =>
    world.ask({
      method: 'POST',
      path: '/api/v1/nodes',
      headers: { 'content-type': 'application/json' },
      body: Buffer.from(
        JSON.stringify({
          apiVersion: 'v1',
          kind: 'Node',
          metadata: { name, annotations: { 'shoal.dev/peer-id': 'peer-1' } },
        }),
      ),
    });
  const events = (text) =>
    text
      .trim()
      .split('\n')
      .map((line) => JSON.parse(line));
  const brief = (text) => events(text).map(({ type, object }) => `${type} ${object.metadata.name ?? ''}`.trim());
  addNode('a');
  const path = '/apis/coordination.k8s.io/v1/namespaces/kube-node-lease/leases';
  const { watch } = world.ask({
    method: 'GET',
    path,
    query: 'watch=1&sendInitialEvents=true&resourceVersionMatch=NotOlderThan&allowWatchBookmarks=1',
  });
  const initial = [...watch.initial].join('');
  assert.equal(brief(initial), ['ADDED a', 'BOOKMARK']);
  assert.equal([events(initial)[0].object], JSON.parse(wholeBody(world.ask({ method: 'GET', path }).response)).items);

  addNode('b');
  world.nowWallMs += 60_000;
  const later = watch.bookmark(world.state().revision);
  assert.equal(brief(later), ['MODIFIED a', 'ADDED b', 'BOOKMARK']);
  assert.is(events(later)[0].object.spec.renewTime, '2026-11-24T08:00:58.500000Z');
  world.ask({ method: 'DELETE', path: '/api/v1/nodes/a' });
  assert.equal(brief(watch.bookmark(world.state().revision)), ['DELETED a', 'MODIFIED b', 'BOOKMARK']);
});

test('/metrics/slis shows each health check', () => {
  const world = createApiWorld();
  world.notReady = 'no leader';
  const { body } = world.ask({ method: 'GET', path: '/metrics/slis' }).response;
  assert.match(body, 'kubernetes_healthcheck{name="ping",type="livez"} 1\n');
  assert.match(body, 'kubernetes_healthcheck{name="quorum",type="readyz"} 0\n');
});

test.run();
