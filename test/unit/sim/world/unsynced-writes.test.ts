// Tests the simulator's rule for which unsynced writes must still be on a volume when it is next mounted.

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { watchUnsyncedWrites } from '../../../../sim/world/check/storage/unsynced-writes.ts';

/** Writes 7 to block 1 at time 0, runs each step at its time in ms, and returns the value that must survive, if any. */
function promisedAfter(steps) {
  const mount = { isAttached: true };
  const due = Object.entries(steps).map(([atMs, step]) => ({ atMs: Number(atMs), work: () => step(writes, mount) }));
  let nowMs = 0;
  const later = (ms, work) => due.push({ atMs: nowMs + ms, work });
  const writes = watchUnsyncedWrites({ nowMs: () => nowMs, later });
  writes.wrote(1, 7, () => mount.isAttached);
  for (const { atMs, work } of due.toSorted((a, b) => a.atMs - b.atMs)) {
    nowMs = atMs;
    work();
  }
  return writes.promised.get(1);
}

const request = (writes, mount) => (mount.answer = writes.requests());
const answer = (_, mount) => mount.answer();
const fail = (_, mount) => (mount.isAttached = false);

test('an unsynced write must survive once it is two seconds old, whatever happens later', () => {
  assert.is(promisedAfter({}), 7);
  assert.is(promisedAfter({ 100: request, 599: answer, 1900: request, 2001: fail }), 7);
});

test('an unsynced write may be lost if, within two seconds, the device fails or takes 500 ms to answer a request', () => {
  assert.is(promisedAfter({ 1999: fail }), undefined);
  assert.is(promisedAfter({ 100: request, 600: answer }), undefined);
  assert.is(promisedAfter({ 1400: request }), undefined);
});

test('after a volume reverts to an older copy, no earlier unsynced write is required to survive', () => {
  for (const atMs of [1000, 3000]) assert.is(promisedAfter({ [atMs]: (writes) => writes.giveUp() }), undefined);
});

test.run();
