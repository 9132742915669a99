// An image's state, and what the journal stores of it.

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { ImageStates } from '../../../../runtime/engines/images/image-states.ts';

test('an image that an older journal has in both lists is a suspect', () => {
  const states = new ImageStates({ suspects: ['a'], unverified: ['a', 'b'] });
  assert.equal(states.stored(), { suspects: ['a'], unverified: ['b'] });
});

test('a postponed check is due again after a restart', () => {
  const states = new ImageStates({ unverified: ['a'] });
  states.postponeCheck('a');
  assert.equal([states.kindOf('a'), new ImageStates(states.stored()).kindOf('a')], ['postponed', 'unverified']);
});

test('a suspect stays one, with its failed names, until it is cleared', () => {
  const states = new ImageStates({});
  states.markSuspect('a', ['web:1']);
  for (const change of ['markUnverified', 'postponeCheck', 'resumeCheck', 'markSuspect']) {
    states[change]('a');
    assert.equal([states.kindOf('a'), states.irreplaceableAs('a')], ['suspect', ['web:1']], change);
  }
  states.clear('a');
  assert.equal([states.kindOf('a'), states.isIrreplaceable('web:1')], ['trusted', false]);
});

test('the limit drops the oldest of each list, so unverified images displace no suspect', () => {
  const states = new ImageStates({ suspects: ['s', 't'], unverified: ['a', 'b', 'c', 'd'] });
  states.markSuspect('a');
  states.limitTo(2);
  assert.equal(states.stored(), { suspects: ['t', 'a'], unverified: ['c', 'd'] });
});

test.run();
