// The shortcuts on the request path give the same answers as the long way round.

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { pathSegments } from '../../../../cluster/api/model/path.ts';
import { jsonBytesBound } from '../../../../cluster/api/write/size-bound.ts';
import { isDeeper } from '../../../../cluster/depth.ts';
import { memoize } from '../../../../cluster/memoize.ts';
import { createRandom } from '../../../../cluster/random.ts';

const scalars = [null, false, -0.0000012345678901234567, -Number.MAX_VALUE, '', '\0\0', '\ud800', '€"', '😀'];

function randomValue(random, depth) {
  if (depth === 0 || random.chance(1, 3)) return scalars[random.below(scalars.length)];
  const items = Array.from({ length: random.below(4) }, () => randomValue(random, depth - 1));
  return random.chance(1, 2) ? items : Object.fromEntries(items.map((item, n) => ['\0'.repeat(n), item]));
}

test('the size bound is never too small, and is infinite exactly for values that are too deep', () => {
  const random = createRandom(1);
  for (let n = 0; n < 2_000; n += 1) {
    const value = randomValue(random, 5),
      text = JSON.stringify(value),
      bound = jsonBytesBound(value, 3);
    assert.ok(bound >= Buffer.byteLength(text), text);
    assert.is(bound === Infinity, isDeeper(value, 3), text);
  }
});

test('a path splits the same way whatever was asked before it', () => {
  const paths = ['/a//b/', '/a%20b', '/%zz', '/%zz', '', '/a%20b'];
  assert.equal(paths.map(pathSegments), [['a', 'b'], ['a b'], null, null, [], ['a b']]);
});

test('memoize keeps null results, skips long keys and forgets when it is full', () => {
  let calls = 0;
  const compute = memoize(() => {
      calls += 1;
      return null;
    }),
    long = 'x'.repeat(300);
  for (const key of ['a', 'a', long, long]) compute(key);
  assert.is(calls, 3);
  for (let n = 0; n < 2_000; n += 1) compute(String(n));
  compute('a');
  assert.is(calls, 2_004);
});

test.run();
