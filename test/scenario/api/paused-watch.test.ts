// A worker's programs watch through a member. While that member is paused their watches say nothing, which is no bug.

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { runPlan } from '../../../sim/swarm/run.ts';
import { calmPlan } from '../world.ts';

test('`never-stale` excuses the watch of a worker whose member is paused', () => {
  const faults = [{ kind: 'pause', peer: 2, atMs: 10_000, forMs: 45_000 }];
  const plan = calmPlan(1, 4, { workers: 1, formed: true, users: ['elector'], healMs: 60_000, faults });
  const { violation, world } = runPlan(plan, { untilMs: 55_000 });
  assert.is(world.apiOf(4).name, 'peer-2');
  assert.is(violation?.message, undefined);
});

test.run();
