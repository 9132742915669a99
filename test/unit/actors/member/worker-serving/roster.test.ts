// Which streams break when a worker's record is deleted, and when a worker that lost its connection counts as dead.

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { createRoster } from '../../../../../actors/member/worker-serving/roster.ts';
import { createState } from '../../../../../cluster/state/state.ts';

function breaksStreams({ isMember, isServed }) {
  let isBroken = false;
  const roster = createRoster({}, { changed() {}, moved: () => (isBroken = true), isMember: () => isMember });
  roster.add({ peer: 'worker', metadata: { name: 'worker' } });
  if (isServed) roster.claim('member', { worker: 'worker', state: 'attached', ready: true, reason: '' });
  roster.remove('worker');
  return isBroken;
}

test("a removed worker's streams break", () => {
  assert.ok(breaksStreams({ isMember: false, isServed: true }));
  assert.ok(breaksStreams({ isMember: false, isServed: false }));
});

test("a promoted worker's streams go on, unless they went through a member", () => {
  assert.not.ok(breaksStreams({ isMember: true, isServed: false }));
  assert.ok(breaksStreams({ isMember: true, isServed: true }));
});

function secondsUntilDead(served) {
  const roster = createRoster({ state: createState() }, { changed() {}, moved() {}, isMember: () => false });
  for (let worker = 0; worker < served; worker++) {
    roster.add({ peer: worker, metadata: { name: `worker-${worker}` } });
    roster.claim('member', { worker, state: 'attached', ready: true, reason: '' });
  }
  roster.claim('member', { worker: 0, state: 'lost', ready: false, reason: '' });
  let ticks = 0;
  for (; roster.get(0).status !== 'dead'; ticks++) roster.tick(true, false);
  return ticks / 4;
}

test('a worker of a crowded member is not dead before its turn to dial, which comes within 8 ms for each worker', () => {
  assert.equal([10, 500, 2_500].map(secondsUntilDead), [5.75, 5.75, 21.5]);
});

test.run();
