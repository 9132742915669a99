// A peer that is left alone says so at once and plainly: on its health page, to who writes, and to who wants
// something of a pod on a machine that is gone.

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import type { ApiResponse } from '../../../cluster/protocol/request.ts';
import {
  accepted, calmPlan, configMap, configMapsPath, createScene, deployment, deploymentsPath,
} from '../world.ts';
import type { Scene } from '../world.ts';

function ask(scene: Scene, peer: number, method: string, path: string, body: unknown = null): ApiResponse {
  const answers: ApiResponse[] = [], headers = { 'content-type': 'application/json' };
  const bytes = body === null ? null : new TextEncoder().encode(JSON.stringify(body));
  scene.world.request(peer, { method, path, query: '', headers, body: bytes }, {
    answer: (answer) => answers.push(answer), broken: (why) => { throw new Error(why); },
  });
  scene.until('an answer', () => answers.length > 0, 1_000);
  return answers[0] as ApiResponse;
}

test('not ready, refuses writes without asking for patience, and waits for no dead peer', () => {
  const scene = createScene(calmPlan(1, 3));
  scene.form();
  accepted(scene.call(1, 'POST', deploymentsPath, deployment('web', 6)), 201);
  scene.settle();
  assert.is(ask(scene, 2, 'GET', '/readyz').body, 'ok');
  const elsewhere = scene.pods().find(({ spec }) => spec.nodeName === 'peer-3')?.metadata.name ?? '';
  scene.strike({ kind: 'crash', peers: [1, 3], forMs: 3_600_000 });
  scene.pass(20_000);
  const ready = ask(scene, 2, 'GET', '/readyz');
  assert.is(ready.status, 500);
  assert.match(ready.body, '[-]quorum failed: no leader: cannot reach voters peer-1, peer-3');
  assert.is(ask(scene, 2, 'GET', '/livez').status, 200);
  const refused = ask(scene, 2, 'POST', configMapsPath, configMap('late'));
  assert.is(refused.status, 503);
  assert.match(refused.body, 'cannot reach voters peer-1, peer-3');
  assert.not.match(refused.body, /reach voters.*reach voters/);
  assert.is(refused.headers['retry-after'], undefined);
  const log = ask(scene, 2, 'GET', `/api/v1/namespaces/default/pods/${elsewhere}/log`);
  assert.match(log.body, 'the peer of node peer-3 does not answer');
});

test.run();
