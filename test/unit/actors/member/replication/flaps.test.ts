// Which absences make a member count as flapping.

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { createFlapTracker } from '../../../../../actors/member/replication/flaps.ts';

/** Each pair is an absence in seconds. The member then fails for good at `failsAt`. */
function flapsAfter(absences, failsAt) {
  const tracker = createFlapTracker();
  for (const [from, until] of absences) {
    tracker.liveness('a', 'suspect', from * 1000);
    tracker.liveness('a', 'alive', until * 1000);
  }
  tracker.liveness('a', 'suspect', failsAt * 1000);
  tracker.liveness('a', 'dead', (failsAt + 2) * 1000);
  return tracker.isFlapping('a');
}

test('a member flaps if it fails soon after a brief outage', () => {
  assert.ok(flapsAfter([[0, 8]], 20), 'after a brief outage');
  assert.not(flapsAfter([], 20), 'at its first outage');
  assert.not(flapsAfter([[0, 8]], 40), 'long after a brief outage');
  assert.not(flapsAfter([[0, 25]], 30), 'after a long outage');
});

test('a suspicion that is refuted at once is no outage', () => {
  const refuted = [12, 12.05];
  assert.not(flapsAfter([refuted], 20), 'after the suspicion alone');
  assert.ok(flapsAfter([[0, 8], refuted], 20), 'after a brief outage and the suspicion');
});

test.run();
