// Patches and compression of updates to workers.

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { limits } from '../../../../cluster/limits.ts';
import { workerLimits } from '../../../../cluster/limits/workers.ts';
import { alone } from '../../../../cluster/ports.ts';
import { createRandom } from '../../../../cluster/random.ts';
import { place } from '../../../../cluster/state/indexes.ts';
import { emptyContents } from '../../../../cluster/state/state.ts';
import { deflated, inflated } from '../../../../cluster/workers/deflate.ts';
import { applyUpdate, nothingHeld } from '../../../../cluster/workers/held-set.ts';
import { patchBetween, patched } from '../../../../cluster/workers/patches.ts';
import { createSharedFeed } from '../../../../cluster/workers/shared-feed.ts';
import { createDeflateBudget, encode } from '../../../../cluster/workers/stretches.ts';
import { deepStrictEqual } from 'node:assert';

test('a patch leads from any JSON value to any other', () => {
  const random = createRandom(1),
    pick = (values) => values[random.below(values.length)];
  function draw(depth) {
    const items = depth === 0 ? [] : Array.from({ length: random.below(5) }, () => draw(depth - 1));
    const fields = Object.fromEntries(items.map((item) => [pick(['a', 'b', 'length', '__proto__']), item]));
    return pick([items, fields, fields, pick([null, 0, 1, '', 'list', false])]);
  }
  for (let n = 0; n < 1_000; n += 1) {
    const [before, after] = [draw(3), draw(3)],
      text = JSON.stringify(before);
    deepStrictEqual(patched(before, JSON.parse(JSON.stringify(patchBetween(before, after)))), after);
    assert.is(JSON.stringify(before), text);
  }
});

test('compressed pieces come back whole, and never longer than they say', () => {
  const random = createRandom(2),
    words = ['"ready":true', '["core/nodes//', '"conditions":{', '}]\n', 'é'];
  for (const length of [1, 2, 30, 500, 20_000]) {
    const text = Array.from({ length }, () => words[random.below(6)] ?? random.u32()).join('');
    for (const plain of [Buffer.from(text), Buffer.from(Array.from({ length }, () => random.below(256)))])
      assert.ok(plain.equals(inflated(deflated(plain))));
  }
  const data = Buffer.from(deflated(new Uint8Array(100_000)));
  for (const stated of [10, 99_999, 100_001, limits.messageBytesMax + 1]) {
    data.writeUInt32BE(stated, 1);
    assert.throws(() => inflated(data), /compressed piece/);
  }
});

test('a piece that a worker has stored stays readable', () => {
  assert.is(
    Buffer.from(inflated(Buffer.from('0100000031c392cfd0630ec5a25a00', 'hex'))).toString(),
    '[{"peer":"12D3KooW"}],"conditions":{"ready":true}',
  );
});

test('a changed endpoint costs less than its own size, and is encoded once', () => {
  const key = 'discovery.k8s.io/endpointslices/default/web';
  const endpoint = (n, ready) => ({
    addresses: [`10.244.${n}.2`],
    conditions: { ready, serving: ready, terminating: false },
    nodeName: `node-${n}`,
  });
  let state = emptyContents('10.96.0.0/16');
  const feed = createSharedFeed(state);
  function write(unready) {
    const endpoints = Array.from({ length: 100 }, (_, n) => endpoint(n, n !== unready));
    const object = { kind: 'EndpointSlice', metadata: { name: 'web', namespace: 'default', uid: 'u' }, endpoints },
      previous = state.objects.get(key) ?? null;
    state = { ...state, revision: state.revision + 1 };
    place(state, key, object);
    feed.advance(state, [{ type: previous ? 'MODIFIED' : 'ADDED', key, object, previous }]);
    return { endpoints, version: feed.current() };
  }
  const apply = (held, chunks) =>
    applyUpdate(
      held,
      { complete: {} },
      [...chunks].map((data) => ({ section: 'shared', data })),
      alone,
    )?.held;
  const [first, second, third] = [-1, 7, 50].map(write);
  const held = apply(nothingHeld, first.version.since(0, 'patched')),
    [chunk] = second.version.since(1, 'patched');
  assert.ok(chunk.length < JSON.stringify(endpoint(7, false)).length);
  assert.is([...second.version.since(1, 'patched')][0], chunk);
  for (const { version, endpoints } of [second, third])
    for (const encoding of ['deflated', 'patched'])
      assert.equal(apply(held, version.since(1, encoding)).shared.objects.get(key).endpoints, endpoints);
  assert.is(apply(nothingHeld, [chunk]), undefined);
});

test('beyond its budget, a member compresses only the stretches that several workers read', () => {
  let nowMs = 0;
  const budget = createDeflateBudget(() => nowMs);
  const lines = Array.from({ length: 1_000 }, (_, n) => [`core/services/default/web-${n}`, null]);
  const [plain] = encode(lines, () => false);
  const isCompressed = ([chunk]) => {
    assert.equal(inflated(chunk), plain);
    return chunk.length < plain.length;
  };
  assert.ok(budget(workerLimits.deflatedBytesPerSecond));
  const stretch = encode(lines, budget);
  assert.is(Array(20).fill(stretch).map(isCompressed).indexOf(true) + 1, workerLimits.stretchReadersMin);
  assert.ok(isCompressed(stretch));
  nowMs += 1_000;
  assert.ok(isCompressed(encode(lines, budget)));
});

test.run();
