// An isolated node concludes that all others are dead, and says so when it returns. That must not cost their pods.

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { runScenario } from '../../sim/index.ts';
import { workload } from './manifests.ts';

test('healthy nodes stay Ready when an isolated node returns', async () => {
  const {
    applications: [web],
  } = await runScenario({
    duration: '3m',
    nodes: [{ count: 6 }],
    manifests: [workload('web', 6, {}, { kind: 'StatefulSet' })],
    faults: [1, 2, 3, 4, 5, 6].map((n) => ({ at: `${n * 30 - 29}s`, for: '15s', isolate: `node node-${n}` })),
  });
  assert.is(web.minReady, 5);
});

test.run();
