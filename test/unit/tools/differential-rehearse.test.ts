// The verdict of `npm run differential -- rehearse`.

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { generateCase } from '../../differential/rehearse/cases.ts';
import { failuresOf } from '../../differential/rehearse/verdict.ts';

test('a run of 20 cases or more must apply a fix', () => {
  const cases = Array.from({ length: 20 }, (_, i) => generateCase(1 + i));
  assert.match(failuresOf({ fixes: 0 }, cases).join(), 'no fix was applied');
  assert.equal(failuresOf({ fixes: 1 }, cases), []);
  assert.equal(failuresOf({ fixes: 0 }, cases.slice(0, 18)), []);
});

test.run();
