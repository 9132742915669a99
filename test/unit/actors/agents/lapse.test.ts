// The cause that a node gives for a fencing lease that has expired.

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { createLapseDiagnosis } from '../../../../actors/agents/fencing/lapse.ts';

test('a lease that was left to expire is not blamed on a paused peer, but a later lapse is', () => {
  let nowMs = 0;
  const diagnosis = createLapseDiagnosis({ self: { name: 'a' }, nowMs: () => nowMs }, 1_000);
  diagnosis.withholding();
  nowMs = 9_000;
  assert.is(diagnosis.cause(), 'a was not ready, and had not stopped the pod in time');
  diagnosis.renewing();
  diagnosis.renewed();
  nowMs = 18_000;
  assert.is(diagnosis.cause(), 'the peer on a was paused or starved of CPU for 8 s');
});

test.run();
