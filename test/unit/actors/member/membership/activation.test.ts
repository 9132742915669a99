// Who must confirm the assumed level before a leader opens older data, and what a member answers meanwhile.

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { createActivation } from '../../../../../actors/member/membership/activation.ts';
import { createCommands } from '../../../../../actors/member/replication/commands.ts';
import { assumedLevel } from '../../../../../cluster/release.ts';
import { emptyContents, stateOf } from '../../../../../cluster/state/state.ts';

const members = ['a', 'b', 'c', 'learner'].map((id) => ({ id, name: id, voter: id !== 'learner' }));

const openingCore = () => ({
  self: 'a',
  config: {},
  state: stateOf({ ...emptyContents('10.96.0.0/12'), revision: 9, level: assumedLevel - 1 }),
  random: { u32: () => 7 },
  now: () => 0,
  defer: (work) => work(),
});

test('only a quorum of voters that support the assumed level may open older data', () => {
  const asked = [];
  const activation = createActivation(openingCore(), (to) => asked.push(to));
  activation.tick(members);
  assert.equal(asked, ['b', 'c', 'learner']);
  function agreedAfter(from, maxLevel) {
    activation.message(from, { kind: 'level-reply', id: 7, maxLevel });
    return activation.agreed(members);
  }
  assert.is(agreedAfter('b', assumedLevel - 1), null);
  assert.is(agreedAfter('learner', assumedLevel), null);
  assert.is(agreedAfter('c', assumedLevel), assumedLevel);
});

test('a member refuses commands until the data is open', () => {
  const outcomes = [];
  createCommands(openingCore(), {}).submit([], null, (outcome) => outcomes.push(outcome));
  assert.is(outcomes[0].refusal.reason, 'Unavailable');
  assert.match(outcomes[0].refusal.message, 'is opening the data of an old release');
});

test.run();
