// Which streams break when a worker's record is deleted.

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { createRoster } from '../../../../../actors/member/worker-serving/roster.ts';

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

test.run();
