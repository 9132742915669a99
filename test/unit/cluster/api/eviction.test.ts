// Evictions that race: however many clients ask at the same moment, through whichever peers, a budget's
// disruptions are given out once each.

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import type { PodDisruptionBudget } from '../../../../cluster/api/verbs/budget.ts';
import { handle } from '../../../../cluster/api/handle.ts';
import { resources } from '../../../../cluster/objects/objects.ts';
import type { Pod } from '../../../../cluster/objects/types.ts';
import { requestId } from '../../../../cluster/ids.ts';
import { list } from '../../../../cluster/state/query.ts';
import { changesSince } from '../../../../cluster/state/watch.ts';
import { disruptionController } from '../../../../actors/leader/controllers/disruption.ts';
import { createApiWorld } from './api-world.ts';
import type { ApiWorld, Given } from './api-world.ts';
import { settle } from './custom-world.ts';

function post(path: string, body: unknown): Given & { readonly body: Uint8Array } {
  const headers = { 'content-type': 'application/json' };
  return { method: 'POST', path, headers, body: new TextEncoder().encode(JSON.stringify(body)) };
}

const pods = '/api/v1/namespaces/default/pods';

const evict = (name: string): ReturnType<typeof post> =>
  post(`${pods}/${name}/eviction`, { metadata: { name } });

/** So many ready pods `p0`, `p1`… of a budget that wants `minAvailable` of them. */
function worldOf(count: number, minAvailable: number): ApiWorld {
  const world = createApiWorld();
  world.ask(post('/api/v1/namespaces', { metadata: { name: 'default' } }));
  for (let n = 0; n < count; n++) {
    const metadata = { name: `p${n}`, labels: { app: 'web' } };
    world.ask(post(pods, { metadata, spec: { nodeName: 'n1', containers: [{ name: 'c', image: 'i' }] } }));
    const status = { phase: 'Running', conditions: [{ type: 'Ready', status: 'True' }] };
    world.ask({
      ...post(`${pods}/p${n}/status`, { status }), method: 'PATCH',
      headers: { 'content-type': 'application/merge-patch+json' },
    });
  }
  world.ask(post('/apis/policy/v1/namespaces/default/poddisruptionbudgets', {
    metadata: { name: 'web' }, spec: { minAvailable, selector: { matchLabels: { app: 'web' } } },
  }));
  settle(world, disruptionController);
  return world;
}

const budgetOf = (world: ApiWorld): PodDisruptionBudget['status'] =>
  list<PodDisruptionBudget>(world.state(), resources.podDisruptionBudgets)[0]?.status;

function statusOf(world: ApiWorld, given: Given): number {
  const answer = world.ask(given);
  return answer.type === 'response' ? answer.response.status : 0;
}

test('ten evictions that were decided on the same state take the three disruptions that there are', () => {
  const world = worldOf(10, 7), answers: number[] = [];
  assert.is(budgetOf(world)?.disruptionsAllowed, 3);
  let next = 0;
  // Each is overtaken by the next one, after it was decided and before it is applied.
  const overtake = (): void => {
    next += 1;
    if (next < 10) answers.push(statusOf(world, evict(`p${next}`)));
  };
  world.beforeNext = overtake;
  answers.push(statusOf(world, evict('p0')));
  assert.equal([...answers].sort(), [201, 201, 201, ...Array<number>(7).fill(429)]);
  const { disruptionsAllowed, disruptedPods } = budgetOf(world) ?? {};
  assert.is(disruptionsAllowed, 0);
  assert.equal(Object.keys(disruptedPods ?? {}).sort(), ['p7', 'p8', 'p9']);
  settle(world, disruptionController);
  assert.is(budgetOf(world)?.currentHealthy, 7);
});

test('one that loses every race is told to come again, not that it failed', () => {
  const world = worldOf(2, 1), { path, method, headers = {}, body } = evict('p0');
  const result = handle({
    id: requestId('one'), method, path, query: '', headers, body,
    user: { name: 'admin', groups: ['system:masters'] },
  }, world.state(), world.context());
  const beaten = result.type === 'command' ? result.pending.beaten : undefined;
  assert.is(beaten?.status, 429);
  assert.is(beaten?.headers['retry-after'], '1');
});

test('what is evicted at once tells why it went', () => {
  const world = worldOf(1, 0);
  const { revision } = world.state(), deleteOptions = { gracePeriodSeconds: 0 };
  const answer = statusOf(world, post(`${pods}/p0/eviction`, { metadata: { name: 'p0' }, deleteOptions }));
  assert.is(answer, 201);
  const changes = changesSince(world.state(), revision, 'core/pods/');
  assert.equal(typeof changes === 'string' ? changes : changes.map(({ type, object }) =>
    `${type} ${(object as Pod).status?.conditions?.at(-1)?.reason}`), ['DELETED EvictionByEvictionAPI']);
});

test.run();
