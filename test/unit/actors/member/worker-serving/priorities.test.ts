// A worker with a fencing lease comes first, on its way to the log and on the way back.

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { createUpdateQueue } from '../../../../../actors/member/worker-serving/update-queue.ts';
import { createWriteWindow } from '../../../../../actors/member/worker-serving/write-window.ts';
import { workerLimits } from '../../../../../cluster/limits/workers.ts';
import { countVisits } from '../../../../../cluster/state/work.ts';

test('few writes are in the log while it is slow, and an urgent one never waits', () => {
  let nowMs = 0;
  const window = createWriteWindow(() => nowMs),
    running = [];
  const add = (isUrgent) => window.add(1_000, isUrgent, (done) => running.push(done));
  function commitAfter(ms) {
    nowMs += ms;
    for (const done of running.splice(0)) done(true);
    return running.length;
  }
  while (window.hasRoom(false)) add(false);
  assert.ok(window.hasRoom(true));
  assert.equal([300, 300, 1_000, 1_000].map(commitAfter), [16, 32, 8, 8]);
  add(true);
  assert.is(running.length, 9);
});

test('however slow the log is, a member with many workers has writes in it in proportion', () => {
  let nowMs = 0;
  const running = [];
  const window = createWriteWindow(
    () => nowMs,
    () => 1_600,
  );
  for (let count = 0; count < 1_000; count++) window.add(100, false, (done) => running.push(done));
  for (let count = 0; count < 200; count++) {
    nowMs += 1_000;
    running.shift()(true);
  }
  assert.is(running.length, 100);
});

test('own changes overtake a round, and a slow round is followed by a longer rest', () => {
  const timers = new Map(),
    sent = [],
    workers = Array.from({ length: 1_000 }, (_, n) => n);
  let nowMs = 0;
  const queue = createUpdateQueue(
    { now: () => nowMs, arm: (key, ms, work) => timers.set(key, { ms, work }) },
    {
      planRound: () => ({ workers, content: 'round' }),
      send: (worker, content = 'own') => sent.push(`${worker} ${content}`),
    },
  );
  function restAfterRound(eventMs) {
    for (sent.length = 0; sent.length < workers.length; nowMs += eventMs) timers.get('workers/flush').work();
    return timers.get('workers/pace').ms;
  }
  queue.requestRound();
  queue.add(70, false);
  queue.add(90, true);
  const shortMs = restAfterRound(0);
  assert.equal(sent.slice(0, 3), ['90 own', '70 own', '0 round']);
  timers.get('workers/pace').work();
  assert.is(restAfterRound(100), shortMs + workerLimits.sharedRestMsMax);
});

test('an event ends by the work done, and a round moves on however many workers have changes of their own', () => {
  const workers = Array.from({ length: 1_000 }, (_, n) => n);
  function firstEvent(visitsOfOwn) {
    const sent = { own: 0, round: 0 };
    let flush;
    const queue = createUpdateQueue(
      { now: () => 0, arm: (_, __, work) => (flush = work) },
      {
        planRound: () => ({ workers: workers.slice(500), content: 'round' }),
        send(_, content = 'own') {
          sent[content] += 1;
          if (content === 'own') countVisits(visitsOfOwn);
        },
      },
    );
    for (const worker of workers.slice(0, 500)) queue.add(worker, false);
    queue.requestRound();
    flush();
    return sent;
  }
  assert.equal(firstEvent(0), { own: 200, round: 200 });
  assert.equal(firstEvent(4_950), { own: 2, round: 200 });
});

test.run();
