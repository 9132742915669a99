// How long the agents wait for the engine of replicated volumes.

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { callEngine } from '../../../../actors/agents/pod/volumes/engine-calls.ts';
import { replicatedLimits } from '../../../../cluster/limits/replicated-volumes.ts';

function timeoutMsOf(call) {
  let timeoutMs = 0;
  const host = { ports: { replicatedStorage: { call() {} } }, expect: (_, ms) => (timeoutMs = ms) };
  callEngine({ host }, { call, volume: 'v' }, () => {});
  return timeoutMs;
}

test('a transfer may take as long as a scrub of 1 PiB, and other calls may not', () => {
  const scrubMs = (1_000 * 2 ** 50) / replicatedLimits.scrubBytesPerSecond;
  for (const call of ['publish', 'resync', 'compare', 'vote', 'scan', 'refresh-table'])
    assert.ok(timeoutMsOf(call) > scrubMs, call);
  assert.equal(['mount', 'serve'].map(timeoutMsOf), [86_400_000, 120_000]);
});

test.run();
