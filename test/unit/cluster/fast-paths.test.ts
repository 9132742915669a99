// Seeded properties of code that takes a shortcut for speed, each against the obvious way to compute the result.

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { uuid } from '../../../actors/core/core.ts';
import { deletionSteps } from '../../../actors/leader/controllers/bulk-deletion.ts';
import { parseJson } from '../../../cluster/api/decoding/json.ts';
import { listResponse, placeOf } from '../../../cluster/api/output/listing.ts';
import { plainJson } from '../../../cluster/api/output/output.ts';
import { configMap } from '../../../cluster/api/resources/configmap.ts';
import { limits } from '../../../cluster/limits.ts';
import { quorum, reachedByQuorum } from '../../../cluster/log/voters.ts';
import { utf8Length } from '../../../cluster/objects/values/text.ts';
import { createRandom } from '../../../cluster/random.ts';
import { packOwn, unpack } from '../../../cluster/wire/codec.ts';

const random = createRandom(30);
const times = (length, make) => Array.from({ length }, (_, n) => make(n));
const pick = (items) => items[random.below(items.length)];
const someText = () => times(random.below(6), () => pick(['\\', '"', ':', '{', 'a', 'é', '😀'])).join('');
const objectOf = (n, resourceVersion) => ({
  metadata: { namespace: 'n', name: `o${100_000 + n}`, uid: 'u', resourceVersion },
});

test('the value that a quorum has reached is the one that sorting finds', () => {
  for (const values of times(500, () => times(random.below(7), () => pick([-Infinity, -1, 0, 1, 2, 3])))) {
    assert.is(reachedByQuorum(values), values.toSorted((a, b) => b - a)[quorum(values.length) - 1] ?? 0);
  }
});

test('quotes and backslashes in JSON strings neither hide a duplicate key nor invent one', () => {
  for (const [first, second, value] of times(1_000, () => times(3, someText))) {
    const text = `{${JSON.stringify(first)}:${JSON.stringify(value)},${JSON.stringify(second)}:1}`;
    assert.equal(parseJson(text).duplicates, first === second ? [first] : []);
    assert.is(parseJson(text.slice(0, random.below(text.length))).problem.code, 400);
  }
});

test('utf8Length counts bytes', () => {
  for (const text of times(200, someText)) assert.is(utf8Length(text), Buffer.byteLength(text));
});

test('a UUID keeps its random bits around the version and the variant', () => {
  assert.is(uuid({ u32: () => 0xfedcba98 }), 'fedcba98-fedc-4a98-bedc-ba98fedcba98');
  assert.is(uuid({ u32: () => 0 }), '00000000-0000-4000-8000-000000000000');
});

test('a decoded frame is unaffected when its buffer is reused', () => {
  for (const value of [['x'.repeat(300)], ...[3, 300, 70_000].map((size) => [[new Uint8Array(size).fill(7)]])]) {
    const frame = packOwn(value),
      decoded = unpack(frame, frame.length);
    frame.fill(0);
    assert.equal(decoded, { value });
  }
});

test('a page shows the list as it was, whatever has been added, changed or deleted since', () => {
  for (const total of [...times(100, () => 1 + random.below(12)), 3 * limits.sliceLooksMax]) {
    const before = times(total, (n) => pick([null, objectOf(n, '1')]));
    const now = before.map((old, n) => pick([old, null, objectOf(n, '2')]));
    const then = new Map(before.flatMap((old, n) => (old === now[n] ? [] : [[placeOf(objectOf(n)), old]])));
    const after = pick(['', placeOf(objectOf(random.below(5)))]),
      size = 1 + random.below(total);
    const { body, rest = [] } = listResponse({
      objects: now.filter(Boolean),
      // oxlint-disable-next-line unicorn/no-thenable -- Listing has a field of that name
      then,
      after,
      size,
      filter: null,
      resource: configMap,
      form: plainJson,
      meta: (_, left) => ({ left }),
      nowWallMs: 0,
      lasts: false,
    });
    const { items, metadata } = JSON.parse([body, ...rest].join(''));
    const expected = before.filter((old) => old !== null && placeOf(old) > after);
    assert.equal([items, metadata.left], [expected.slice(0, size), expected.slice(size).length]);
  }
});

test('one scan deletes up to 1,024 objects, 64 to a command', () => {
  const sizes = (total) =>
    deletionSteps('core/events', times(total, (n) => objectOf(n, '1')).values()).map(({ ops }) => ops.length);
  assert.equal([sizes(0), sizes(130), sizes(5_000)], [[], [64, 64, 2], times(16, () => 64)]);
});

test.run();
