// The election timeout: its setting, how it adapts, and what doesn't depend on it.

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { index, peerId, term } from '../../../../cluster/ids.ts';
import { createLog, step } from '../../../../cluster/log/log.ts';
import { createTiming, noteGone, noteHeard, silenceTimeoutMs } from '../../../../cluster/log/timing.ts';
import type { LogEvent, LogMessage } from '../../../../cluster/protocol/log.ts';
import { createRandom } from '../../../../cluster/random.ts';
import { electionTimeout } from '../../../../runtime/cli/start/election-flags.ts';
import { member } from './log-cluster.ts';

const [a, b, c] = [peerId('a'), peerId('b'), peerId('c')],
  one = term(1);

/** Voter b, which last heard its leader a at time 0. */
function follower(electionTimeoutMs?: number) {
  const snapshot = { index: index(1), term: one, members: [a, b, c].map((id) => member(id, true)) };
  const log = createLog(
    { self: b, electionTimeoutMs },
    { hard: { term: one, vote: null }, snapshot, entries: [] },
    createRandom(1),
  );
  let dueMs = 0;
  function feed(event: LogEvent, atMs: number): readonly LogMessage[] {
    const effects = step(log, event, atMs);
    for (const effect of effects) if (effect.type === 'arm') dueMs = atMs + effect.ms;
    return effects.flatMap((effect) => (effect.type === 'send' ? [effect.message] : []));
  }
  const heartbeat = {
    type: 'append',
    term: one,
    prevIndex: index(1),
    prevTerm: one,
    commit: index(1),
    entries: [],
    round: 1,
  } as const;
  feed({ type: 'message', from: a, message: heartbeat }, 0);
  /** Returns when it asked for an election, if it did by then. */
  function runUntil(endMs: number): number | null {
    for (let atMs = dueMs; atMs <= endMs; atMs = dueMs)
      if (feed({ type: 'timer', timer: 'election' }, atMs).length > 0) return atMs;
    return null;
  }
  return { log, feed, runUntil };
}

const ask = (type: 'pre-vote' | 'vote', from = c): LogEvent => ({
  type: 'message',
  from,
  message: { type, term: term(2), lastIndex: index(1), lastTerm: one },
});

test('a silent leader gets the configured timeout, and one that is gone the shortest', () => {
  assert.is(follower().runUntil(60_000), 1_850);
  assert.is(follower(20_000).runUntil(60_000), 20_050);
  for (const evidence of [{ type: 'disconnected', peer: a } as const, ask('pre-vote', a)]) {
    const { feed, runUntil } = follower(20_000);
    feed(evidence, 10);
    assert.is(runUntil(60_000), 650);
  }
});

test('no setting or closed connection shortens the promise that leases rest on', () => {
  for (const type of ['pre-vote', 'vote'] as const) {
    const { log, feed } = follower(600);
    feed({ type: 'disconnected', peer: a }, 1);
    assert.equal([feed(ask(type), 599), log.term], [[], 1]);
    assert.ok(feed(ask(type), 600).length > 0 || log.vote === c);
  }
});

test('a voter with a short timeout can not depose a leader that the others still wait for', () => {
  const { feed, runUntil } = follower();
  runUntil(1_300);
  assert.equal(feed(ask('pre-vote'), 1_300), []);
  assert.equal(feed(ask('pre-vote'), 1_350), [{ type: 'pre-vote-reply', term: 2, granted: true }]);
});

test('a follower that was stalled listens before it blames the leader', () => {
  const { feed, runUntil } = follower();
  assert.equal(feed(ask('pre-vote'), 4_000), []);
  assert.equal(feed({ type: 'timer', timer: 'election' }, 4_000), []);
  assert.is(runUntil(60_000), 4_450);
});

test('delays raise the timeout up to a bound, and fade; outages do not count', () => {
  const timing = createTiming();
  const after = (atMs: number): number => {
    noteHeard(timing, a, one, atMs);
    return silenceTimeoutMs(timing, atMs);
  };
  assert.equal([0, 200, 1_700, 5_700].map(after), [1_800, 1_800, 3_000, 5_000]);
  assert.is(after(40_000), 1_800);
  noteGone(timing, a, 'closed', 40_100);
  assert.is(after(43_000), 1_800);
});

test('--election-timeout takes a duration within bounds', () => {
  assert.equal(['600ms', '1.8s', '1m'].map(electionTimeout), [600, 1_800, 60_000]);
  for (const wrong of ['', '5', '599ms', '61s', '-1s', '1e3ms', '2h', ' 2s'])
    assert.throws(() => electionTimeout(wrong), /from 600ms to 60s/);
});

test.run();
