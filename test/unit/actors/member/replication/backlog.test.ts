// Committed entries are applied in order, a slice in each event, and the state that they add up to is bounded.

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { createBacklog } from '../../../../../actors/member/replication/backlog.ts';
import { stateBytesMax } from '../../../../../cluster/state/capacity.ts';

function slicesOf(...batches) {
  const slices = [];
  let due = null,
    index = 0;
  const backlog = createBacklog(
    (slice) => slices.push(`${slice[0].index}+${slice.length}`),
    (work) => {
      due = work;
    },
  );
  for (const [count, bytes] of batches)
    backlog.add(Array.from({ length: count }, () => ({ index: ++index, data: { length: bytes } })));
  for (let work = due; work !== null; work = due) {
    due = null;
    work();
  }
  return slices;
}

test('slices are cut by count and by size', () => {
  assert.equal(slicesOf([3, 100]), ['1+3']);
  assert.equal(slicesOf([1_200, 100], [1, 100]), ['1+512', '513+512', '1025+177']);
  assert.equal(slicesOf([5, 2 ** 16]), ['1+2', '3+2', '5+1']);
});

test("what exceeds the backlog's bound is applied at once", () => {
  assert.is(slicesOf([70_000, 1])[0], `1+${70_000 - 65_536}`);
});

test('the state may be larger with a larger heap', () => {
  const mebibytes = (heap) => Math.round(stateBytesMax(heap * 2 ** 20) / 2 ** 20);
  assert.equal([4_288, 6_000, 16_000].map(mebibytes), [896, 1_200, 1_792]);
});

test.run();
