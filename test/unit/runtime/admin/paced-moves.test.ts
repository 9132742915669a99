// The wait between the moves of two claims.

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { pacedMoves } from '../../../../runtime/admin/chores/volumes.ts';

/** Moves shop/photos and then shop/db beside one pod, and returns when each move began. */
async function startsBeside({ namespace = 'shop', claimName = 'photos', phase = 'Running', readyAtMs = Infinity }) {
  let nowMs = 0;
  const pod = () => ({
    metadata: { name: 'web', namespace },
    spec: { volumes: [{ name: 'data', persistentVolumeClaim: { claimName } }] },
    status: { phase, conditions: [{ type: 'Ready', status: nowMs >= readyAtMs ? 'True' : 'False' }] },
  });
  const site = {
    api: { list: async (_, options) => ({ items: (options?.namespace ?? namespace) === namespace ? [pod()] : [] }) },
    timing: { pollMs: 1_000 },
    clock: { nowMs: () => nowMs, sleep: async (ms) => (nowMs += ms) },
    print() {},
  };
  const starts = [];
  const move = pacedMoves(site, async () => starts.push(nowMs));
  await move('shop/photos');
  await move('shop/db');
  return starts;
}

test("a move waits until the previous claim's pod is ready", async () => {
  assert.equal(await startsBeside({ readyAtMs: 4_000 }), [0, 4_000]);
});

test('a pod that never gets ready delays the next move by 30 s', async () => {
  assert.equal(await startsBeside({}), [0, 30_000]);
});

test("ended pods and other claims' pods delay nothing", async () => {
  for (const pod of [{ phase: 'Succeeded' }, { claimName: 'db' }, { namespace: 'other' }])
    assert.equal(await startsBeside(pod), [0, 0]);
});

test.run();
