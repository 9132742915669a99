// Which exits count as out-of-memory kills when the engine reports none, judged by the counter of the pod's cgroup.

import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { MissedOomKills } from '../../../../runtime/engines/shared/missed-oom-kills.ts';
import { pathOfSlice } from '../../../../runtime/engines/shared/namespace-cgroup.ts';
import { podCgroupPath } from '../../../../runtime/engines/shared/pod-cgroup.ts';

const root = mkdtempSync(join(tmpdir(), 'shoal-oom-'));
const cgroup = podCgroupPath('systemd', '44301bb1-7414');
const peerStartMs = 1000;
const running = (id, startedAtMs) => ({ id, state: 'running', exitCode: 0, startedAtMs, finishedAtMs: 0 });

function startPeer(kills) {
  let nowMs = peerStartMs;
  const missed = new MissedOomKills(root, () => nowMs);
  const count = (total) =>
    writeFileSync(join(root, cgroup, 'memory.events'), `oom 9\noom_kill ${total}\noom_group_kill 7\n`);
  const isKilled = (fact, wasSignalled = false) =>
    missed.correct({ oomKilled: false, ...fact }, cgroup, wasSignalled).oomKilled;
  mkdirSync(join(root, cgroup), { recursive: true });
  count(kills);
  return {
    count,
    isKilled,
    missed,
    wait: (ms) => (nowMs += ms),
    /** A container that ends now. */
    exit(id, exitCode, startedAtMs = peerStartMs + 1) {
      nowMs += 10;
      return { id, state: 'exited', exitCode, startedAtMs, finishedAtMs: nowMs };
    },
  };
}

test.after(() => rmSync(root, { recursive: true }));

test('each kill is blamed on the one container that it ended, also in later lists', () => {
  const { count, exit, isKilled, wait } = startPeer(0);
  const before = exit('killed by hand', 137);
  assert.is(isKilled(before), false);
  count(2);
  assert.is(isKilled(before), false, 'a later kill in the pod');
  const hungry = exit('hungry', 137);
  assert.is(isKilled(hungry), true);
  const after = exit('its successor, killed by hand', 137, wait(1));
  assert.equal(
    [after, hungry, before].map((fact) => isKilled(fact)),
    [false, true, false],
  );
});

test('siblings that end first neither get the blame nor hide the kill', () => {
  const { count, exit, isKilled } = startPeer(0);
  count(2);
  assert.is(isKilled(exit('failed', 1)), false);
  assert.is(isKilled(exit('stopped', 137), true), false);
  assert.equal([isKilled(exit('hungry', 137)), isKilled(exit('hungry too', 137))], [true, true]);
});

test('a kill that its container survived is not blamed on a later exit', () => {
  const { count, exit, isKilled, wait } = startPeer(0);
  count(1);
  assert.is(isKilled(running('web', peerStartMs + 1)), false);
  wait(60_000);
  assert.is(isKilled(exit('web', 137)), false);
});

test('a pod that is still listed keeps its count while thousands come and go', () => {
  const { count, exit, isKilled, missed, wait } = startPeer(0);
  count(1);
  for (let job = 0; job < 2100; job++) {
    if (job % 500 === 0) isKilled(running('web', peerStartMs + 1));
    missed.correct(exit(`job-${job}`, 0), podCgroupPath('systemd', `job-${job}`));
  }
  wait(60_000);
  assert.is(isKilled(exit('web', 137)), false);
});

test('kills from before the peer started are blamed on nobody', () => {
  const { count, exit, isKilled } = startPeer(3);
  assert.is(isKilled({ id: 'old', state: 'exited', exitCode: 137, startedAtMs: 1, finishedAtMs: 2 }), false);
  assert.is(isKilled(exit('killed by hand', 137)), false);
  count(4);
  assert.is(isKilled(exit('hungry', 137)), true);
});

test('a container that outlived the last peer is judged too', () => {
  const { count, exit, isKilled } = startPeer(3);
  assert.is(isKilled(running('web', 1)), false);
  count(4);
  assert.is(isKilled(exit('web', 137, 1)), true);
});

test("without the counter, as on cgroup v1, the engine's word stands", () => {
  const { exit, isKilled } = startPeer(1);
  rmSync(join(root, cgroup), { recursive: true });
  assert.equal([isKilled(exit('killed', 137)), isKilled({ ...exit('hungry', 137), oomKilled: true })], [false, true]);
});

test("the name of a slice, which is all that Docker keeps, leads back to the pod's cgroup", () => {
  assert.is(pathOfSlice('shoal-kubepods-pod44301bb1_7414.slice'), cgroup);
  assert.is(pathOfSlice('/shoal/kubepods/pod1'), '/shoal/kubepods/pod1');
});

test.run();
