// How a link packs frames that can wait.

import { mock } from 'node:test';
import { setImmediate as turn } from 'node:timers/promises';
import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { connectionLimits } from '../../../../cluster/limits/connections.ts';
import { createFrameReader } from '../../../../runtime/replication/libp2p/frames.ts';
import { createLink } from '../../../../runtime/replication/libp2p/link.ts';
import type { NetworkCounters, Stream } from '../../../../runtime/replication/libp2p/types.ts';

const { batchMs, batchBytesMax } = connectionLimits;
const ignore = (): void => {};

/** Frames are known by their lengths. */
function openLink() {
  const packets: number[][] = [];
  const counters: NetworkCounters = { bytesIn: 0, bytesOut: 0, dropped: 0 };
  const bounds = { frameBytesMax: 2 ** 20, queueBytesMax: 2 ** 20 };
  const link = createLink({
    ...bounds,
    keepalive: false,
    counters,
    onFrame: ignore,
    onHeard: ignore,
    onBroken: ignore,
  });
  function send(bytes: Uint8Array): void {
    const packet: number[] = [];
    createFrameReader(bounds.frameBytesMax, (frame) => packet.push(frame.length)).take(bytes);
    packets.push(packet);
  }
  link.attach({ status: 'open', writeStatus: 'writable', addEventListener: ignore, send } as unknown as Stream);
  return {
    packets,
    async send(length: number, canWait: boolean): Promise<void> {
      link.send(new Uint8Array(length), canWait);
      await turn();
    },
  };
}

async function pass(ms: number): Promise<void> {
  mock.timers.tick(ms);
  await turn();
}

test.before.each(() => mock.timers.enable({ apis: ['setTimeout'] }));
test.after.each(() => mock.timers.reset());

test('the first frame after a pause leaves at once, and those that follow leave together', async () => {
  const { packets, send } = openLink();
  for (const length of [1, 2, 3]) await send(length, true);
  assert.equal(packets, [[1]], 'packets before the batch is due');
  await pass(batchMs);
  await send(4, true);
  assert.equal(packets, [[1], [2, 3]], 'packets after one interval');
  await pass(batchMs);
  await pass(batchMs);
  await send(5, true);
  assert.equal(packets, [[1], [2, 3], [4], [5]], 'packets after a pause');
});

test('an urgent frame takes the waiting ones along, in order', async () => {
  const { packets, send } = openLink();
  await send(1, true);
  await send(2, true);
  await send(3, false);
  assert.equal(packets, [[1], [2, 3]], 'packets');
});

test('a large batch does not wait', async () => {
  const { packets, send } = openLink();
  for (const length of [1, 2, batchBytesMax]) await send(length, true);
  assert.equal(packets, [[1], [2, batchBytesMax]], 'packets');
});

test.run();
