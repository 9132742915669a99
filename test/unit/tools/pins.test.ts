// A release notices a pinned image that nobody has checked for 30 days.

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { pinChecks, pinnedImages, stalePins } from '../../../tools/release/pins.ts';

test('exactly the pinned images have a date', () => {
  assert.equal(Object.keys(pinChecks).sort(), pinnedImages.toSorted());
  for (const date of Object.values(pinChecks)) assert.is(Temporal.PlainDate.from(date).toString(), date);
});

test('a check lasts 30 days, and a missing one is stale at once', () => {
  const checks = Object.fromEntries(pinnedImages.map((image) => [image, '2030-03-01']));
  assert.equal(stalePins(Date.parse('2030-03-31T23:59Z'), checks), []);
  const stale = stalePins(Date.parse('2030-04-01'), checks);
  assert.is(stale.length, pinnedImages.length);
  assert.match(stale[0], `${pinnedImages[0]} was last checked on 2030-03-01, over 30 days ago`);

  delete checks[pinnedImages[1]];
  const [only, ...others] = stalePins(Date.parse('2030-03-01'), checks);
  assert.match(only, `${pinnedImages[1]} has never been checked`);
  assert.equal(others, []);
});

test.run();
