// The queue that starts a burst of pods in order.

import { setImmediate } from 'node:timers/promises';
import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { createStartQueue } from '../../../../runtime/engines/shared/start-queue.ts';

test('starts run in order within their slots, also after failures', async () => {
  const queue = createStartQueue(2, 3_600_000);
  const begun = [];
  let running = 0;
  const results = await Promise.allSettled(
    [0, 1, 2, 3, 4].map((n) =>
      queue(async () => {
        begun.push([n, (running += 1)]);
        await setImmediate();
        running -= 1;
        if (n < 2) throw new Error('failed');
        return n;
      }),
    ),
  );
  assert.equal(begun, [
    [0, 1],
    [1, 2],
    [2, 2],
    [3, 2],
    [4, 2],
  ]);
  assert.equal(
    results.map(({ value, reason }) => value ?? reason.message),
    ['failed', 'failed', 2, 3, 4],
  );
});

test('a start that hangs lets the next one begin', async () => {
  const queue = createStartQueue(1, 1);
  void queue(() => new Promise(() => {}));
  assert.is(await queue(async () => 'started'), 'started');
});

test.run();
