// A large cluster's status is built one part in each event.

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { createStatusBuilder } from '../../../../../actors/member/status/status-builder.ts';
import { limits } from '../../../../../cluster/limits.ts';

function builderFor(pods) {
  let timer = null;
  const done = [];
  const core = { state: { objects: { count: () => pods } }, arm: (_key, _ms, work) => (timer = work) };
  const part =
    (name) =>
    (before = []) => {
      done.push(name);
      return [...before, name];
    };
  const builder = createStatusBuilder(core, part('members'), { workers: part('workers'), sites: part('sites') });
  const ask = (name, isWanted) => builder.prepare(() => done.push(`${name} reads ${builder.status()}`), isWanted);

  /** Runs the next event, and returns what it did. */
  function step() {
    const work = timer;
    timer = null;
    work?.();
    return done.splice(0).join('; ');
  }

  return { ask, step, done, isIdle: () => timer === null };
}

test('a small cluster answers at once', () => {
  const { ask, done, isIdle } = builderFor(limits.scannedAtOncePodsMax);
  ask('a');
  assert.equal(done, ['members', 'workers', 'sites', 'a reads members,workers,sites']);
  assert.ok(isIdle());
});

test('readers share a status that was begun after they asked', () => {
  const { ask, step, isIdle } = builderFor(limits.scannedAtOncePodsMax + 1);
  ask('a');
  ask('a client that has gone', () => false);
  ask('b');
  const events = [step()];
  ask('c');
  while (!isIdle()) events.push(step());
  const building = ['members', 'workers', 'sites'];
  const reading = (name) => `${name} reads ${building}`;
  assert.equal(events, [...building, reading('a'), reading('b'), ...building, reading('c'), '']);
  ask('d');
  assert.is(step(), 'members');
});

test.run();
