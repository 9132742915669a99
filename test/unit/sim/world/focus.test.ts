// What default seeds draw.

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { draw, seedText } from '../../../../sim/cli/options.ts';
import { checkPlan } from '../../../../sim/world/faults/check.ts';
import { faultClasses } from '../../../../sim/world/faults/plan.ts';
import type { FaultPlan } from '../../../../sim/world/faults/plan.ts';
import { userNames } from '../../../../sim/world/faults/users.ts';

const plansFrom = (first: number, count: number): FaultPlan[] =>
  Array.from({ length: count }, (_, at) => checkPlan(draw(first + at, {})));

for (const first of [1, 5_000, 670_001]) {
  test(`a hundred seeds from ${first} have every user and every class of fault`, () => {
    const plans = plansFrom(first, 100);
    const drawn = new Set(plans.flatMap(({ users = [], classes }) => [...users, ...classes]));
    assert.equal(
      [...userNames, ...faultClasses].filter((name) => !drawn.has(name)),
      [],
    );
  });
}

test('the number of peers is drawn unless a flag settles it', () => {
  assert.equal([...new Set(plansFrom(1, 100).map(({ peers }) => peers))].sort(), [2, 3, 4, 5]);
  for (let seed = 1; seed <= 19; seed += 1) {
    const flags = [{ peers: 7 }, { workerNodes: 4 }, { users: ['keeper'] }];
    assert.equal(
      flags.map((each) => draw(seed, each).peers),
      [7, 5, 5],
    );
  }
  assert.is(seedText(7, {}), '--seed 7');
});

test.run();
