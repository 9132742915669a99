// Many Events are read for their age a part at a time.

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { expire } from '../../../../../actors/leader/controllers/event-ttl.ts';
import { limits } from '../../../../../cluster/limits.ts';

test('each old Event is found within one interval, wherever it is', () => {
  const nowMs = Date.parse('2027-01-01T12:00:00Z');
  const old = [0, limits.eventsPerScan, 2.5 * limits.eventsPerScan - 1];
  const events = Array.from({ length: 2.5 * limits.eventsPerScan }, (_, at) => ({
    metadata: { name: String(at), namespace: 'default' },
    lastTimestamp: old.includes(at) ? '2027-01-01T00:00:00Z' : '2027-01-01T12:00:00Z',
  }));
  const state = { objects: { list: () => events } };
  const deleted = [];
  for (let afterMs = 0; afterMs < limits.eventCollectionIntervalMs;) {
    const { steps, requeueAfterMs } = expire(state, '', { nowWallMs: nowMs + afterMs });
    deleted.push(steps.flatMap(({ ops }) => ops).map(({ key }) => Number(key.split('/').at(-1))));
    afterMs += requeueAfterMs;
  }
  assert.equal(
    deleted.sort((a, b) => a[0] - b[0]),
    old.map((at) => [at]),
  );
});

test.run();
