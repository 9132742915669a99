// Which core a thread of the crash test takes.

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { coreFor } from '../../../../../../sim/scenario/explore/crash-search/cores.ts';

test('as many threads as cores get one each', () => {
  assert.equal(
    [0, 1, 2, 3].map((index) => coreFor(index, 4, '2,5-6,10')),
    [2, 5, 6, 10],
  );
});

test('fewer or more threads are left to the kernel', () => {
  assert.equal([coreFor(0, 2, '0-63'), coreFor(0, 3, '0-1'), coreFor(0, 2, '')], [undefined, undefined, undefined]);
});

test.run();
