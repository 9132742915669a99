// GPUs in scenarios and rehearsals.

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { rehearsalText, rehearse, runScenario } from '../../sim/index.ts';
import { workload } from './manifests.ts';

const model = workload('model', 1, {}, { container: { resources: { limits: { 'shoal.dev/shared-gpu': 1 } } } });
const nodesWith = (count) => [
  { name: 'plain', count: 3 - count },
  { name: 'gpu', count, gpus: { nvidia: 1 } },
];

test('a sharer fails over to the other node with a card', async () => {
  const faults = [{ at: '5s', kill: 'node gpu-1' }];
  const { placements, passed } = await runScenario({
    duration: '60s',
    nodes: nodesWith(2),
    manifests: [model],
    faults,
  });
  assert.equal([passed, Object.values(placements)], [true, ['gpu-2']]);
});

test("a rehearsal keeps the nodes' GPUs", async () => {
  assert.match(rehearsalText(await rehearse({ nodes: nodesWith(1), manifests: [model] })), 'no NVIDIA GPU');
});

test.run();
