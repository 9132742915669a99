// The API under many writers: contended patches all succeed, and a watch that is too old ends with an event.

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { createWatches } from '../../../actors/member/serving/watches.ts';
import { createApiWorld } from '../../unit/cluster/api/api-world.ts';
import { accepted, calmPlan, configMap, configMapsPath, createScene } from '../world.ts';

test('90 simultaneous patches of one object through three peers all succeed', () => {
  const scene = createScene(calmPlan(2, 3));
  scene.form();
  accepted(scene.call(1, 'POST', configMapsPath, configMap('hot')), 201);
  const answers = [];
  for (let i = 0; i < 90; i++) {
    scene.world.request(
      1 + (i % 3),
      {
        method: 'PATCH',
        path: `${configMapsPath}/hot`,
        query: '',
        headers: { 'content-type': 'application/merge-patch+json' },
        body: Buffer.from(`{"data": {"k${i}": ""}}`),
      },
      { answer: (answer) => answers.push(answer), broken: assert.unreachable },
    );
  }
  scene.until('all answers', () => answers.length === 90, 30_000);
  assert.equal([...new Set(answers.map(({ status }) => status))], [200]);
  assert.is(Math.max(...answers.map(({ body }) => Object.keys(JSON.parse(body).data).length)), 90);
});

test('a watch from a forgotten revision gets 200 and an ERROR event', () => {
  const world = createApiWorld();
  for (const name of ['a', 'b', 'c']) {
    world.ask({
      method: 'POST',
      path: '/api/v1/namespaces',
      body: Buffer.from(JSON.stringify({ metadata: { name } })),
    });
  }
  world.restore();
  const sent = [];
  const clients = { open: (_, status) => sent.push(status), chunk: (_, line) => sent.push(JSON.parse(line)), end() {} };
  const { watch } = world.ask({ method: 'GET', path: '/api/v1/namespaces', query: 'watch=1&resourceVersion=1' });
  createWatches({ state: world.state(), ports: { clients } }, { ended() {} }).open('1', watch);
  const [status, { type, object }] = sent;
  assert.equal([status, type, object.code, object.message], [200, 'ERROR', 410, 'too old resource version: 1 (3)']);
});

test.run();
