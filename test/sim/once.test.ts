// What peers of one process share goes when it is of no use any more: a worker runs hundreds of worlds.

import { setFlagsFromString } from 'node:v8';
import { runInNewContext } from 'node:vm';
import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { index, term } from '../../cluster/ids.ts';
import type { Entry } from '../../cluster/protocol/log.ts';
import { contentsOf, createState } from '../../cluster/state/state.ts';
import { drawPlan } from '../../sim/world/faults/plan.ts';
import { createOnce } from '../../sim/world/ports/once.ts';
import { runPlan } from '../../sim/swarm/run.ts';

const entry = (at: number): Entry =>
  ({ index: index(at), term: term(1), kind: 'command', data: new Uint8Array([at % 256]) });

test('what follows upon a state is worked out once, for as long as peers may be about to ask', () => {
  const once = createOnce(5), first = {};
  let worked = 0;
  const follow = (state: object, at: number): object => once.next(state, entry(at), () => {
    worked += 1;
    return {};
  });
  const second = follow(first, 1);
  assert.is(follow(first, 1), second);
  assert.is.not(follow({}, 1), second, 'another state has followers of its own');
  assert.is(worked, 2);
  for (let at = 2; at <= 16_384; at += 1) follow(second, at);
  assert.is(follow(first, 1), second);
  follow(second, 16_385);
  assert.is.not(follow(first, 1), second, 'too far behind');
});

test('of a world that has come to its end nothing is kept', async () => {
  const last = (): WeakRef<object> => {
    const { world, violation } = runPlan(drawPlan(1, { peers: 3, minutes: 0.5 }));
    assert.is(violation, null);
    const peer = world.machines.find(({ life }) => life !== null)?.life?.peer;
    return new WeakRef(contentsOf(peer?.state() ?? createState()));
  };
  const of = last();
  setFlagsFromString('--expose-gc');
  const collect = runInNewContext('gc') as () => void;
  // A function that is being compiled in the background may hold what it saw last until that is done.
  for (let round = 0; round < 100 && of.deref() !== undefined; round += 1) {
    await new Promise(setImmediate);
    collect();
  }
  assert.is(of.deref(), undefined);
});

test.run();
