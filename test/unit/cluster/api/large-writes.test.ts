// What keeps a large write from holding the thread: pauses, early refusals, and a quick order of list items.

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { paceLargeBodies } from '../../../../actors/member/serving/large-bodies.ts';
import { fieldsOf } from '../../../../cluster/api/apply/compare.ts';
import { keyElement, sortedByElement, valueElement } from '../../../../cluster/api/apply/elements.ts';
import { appliedBytesMin } from '../../../../cluster/api/apply/size.ts';
import { schemaFrom } from '../../../../cluster/api/custom/schema.ts';
import { defaulted } from '../../../../cluster/api/custom/shape.ts';
import { handling } from '../../../../cluster/api/handle.ts';
import { limits } from '../../../../cluster/limits.ts';
import { createRandom } from '../../../../cluster/random.ts';
import { createApiWorld, disturb } from './api-world.ts';

const times = (count, make) => Array.from({ length: count }, (_, at) => make(at));
const encode = (value) => new TextEncoder().encode(JSON.stringify(value));
const world = createApiWorld();
world.ask({ method: 'POST', path: '/api/v1/namespaces', body: encode({ metadata: { name: 'a' } }) });

/** Applies a ConfigMap, and calls `between` before each event that this takes. */
function apply(name, keys, between = () => {}) {
  const data = Object.fromEntries(times(keys, (at) => [`key-${at}`, 'x']));
  const request = {
    method: 'PATCH',
    path: `/api/v1/namespaces/a/configmaps/${name}`,
    query: 'fieldManager=m',
    headers: { 'content-type': 'application/apply-patch+yaml' },
    body: encode({ apiVersion: 'v1', kind: 'ConfigMap', metadata: { name }, data }),
    user: { name: 'admin', groups: ['system:masters'] },
  };
  const events = [];
  let result;
  paceLargeBodies({ arm: (_key, _ms, work) => events.push(work) })(request, function* () {
    result = yield* handling(request, world.state(), world.context());
  });
  for (const [at, event] of events.entries()) {
    between(at);
    event();
  }
  const response = result.response ?? result.pending.render(world.write(result.ops).outcome);
  return { events: events.length, status: response.status ?? response };
}

test('a large object takes several events, even for a short body, and a change meanwhile is not overwritten', () => {
  assert.equal(apply('small', 50), { events: 0, status: 201 });
  assert.ok(apply('large', 4_000).events >= 4);
  assert.is(apply('large', 1, (at) => at === 3 && disturb(world, 'core/configmaps/a/large')).status, 'retry');
  assert.is(apply('large', 1).status, 200);
});

test("an apply that can't fit is refused before it is merged", () => {
  assert.equal(apply('huge', 60_000), { events: 3, status: 413 });
});

test('a collection of large objects is deleted a few at a time', () => {
  const data = Object.fromEntries(times(30_000, (at) => [`k${at}`, '']));
  world.ask({ method: 'POST', path: '/api/v1/namespaces', body: encode({ metadata: { name: 'b' } }) });
  for (const name of 'abcd') {
    const metadata = { name, namespace: 'b', uid: name, creationTimestamp: '' };
    world.write([
      {
        op: 'create',
        key: `core/configmaps/b/${name}`,
        object: { apiVersion: 'v1', kind: 'ConfigMap', metadata, data },
      },
    ]);
  }
  const { revision } = world.state();
  world.ask({ method: 'DELETE', path: '/api/v1/namespaces/b/configmaps' });
  assert.equal([world.state().revision - revision, world.state().objects.list('core/configmaps', 'b').length], [2, 0]);
});

test('the bound for that never exceeds what is stored', () => {
  const random = createRandom(5);
  const list = (type, items, more) => ({ type: 'array', 'x-kubernetes-list-type': type, items, ...more });
  const item = { type: 'object', 'x-kubernetes-preserve-unknown-fields': true };
  const properties = {
    set: list('set', { type: 'integer' }),
    map: list('map', item, { 'x-kubernetes-list-map-keys': ['n'] }),
  };
  const schema = schemaFrom({ type: 'object', properties });
  const other = () => [0, '', null, {}, [], [1], { a: { b: 'c' } }, 'text'][random.below(8)];
  for (let n = 0; n < 200; n++) {
    const value = {
      set: times(random.below(30), (at) => at),
      map: times(random.below(30), (at) => ({ n: at, o: other() })),
    };
    assert.ok(appliedBytesMin(value, schema) <= JSON.stringify([value, fieldsOf(value, schema)]).length);
  }
});

test('defaults that multiply stop once the object is too large', () => {
  const nested = (depth) =>
    depth === 0
      ? { default: 'x'.repeat(1_000) }
      : { default: times(100, () => ({})), items: { properties: { next: nested(depth - 1) } } };
  const { length } = JSON.stringify(defaulted({}, { properties: { first: nested(6) } }));
  assert.ok(length > limits.objectBytesMax && length < 1.1 * limits.objectBytesMax, `${length}`);
});

test('items are in the order of their numbers, in short lists and long ones', () => {
  const random = createRandom(9);
  const draw = () => random.below(10 ** random.between(1, 4)) * [1, 1, 1, -1, 0.5, 1e21][random.below(6)];
  for (const element of [
    valueElement,
    (n) =>
      keyElement([
        ['port', n],
        ['protocol', 'TCP'],
      ]),
  ]) {
    for (const count of [...times(50, () => 20), 500]) {
      const steps = times(count, draw).map((n) => [element(n), n]);
      assert.equal(
        sortedByElement(steps),
        steps.toSorted((a, b) => a[1] - b[1]),
      );
    }
  }
});

test.run();
