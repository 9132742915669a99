// A workload that keeps growing, on nodes that run short by the true sum of their programs.

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { evictedAtMs, wasEvictedForGrowth } from '../../../cluster/objects/records/memory-evictions.ts';
import { observer } from '../../../sim/world/check/no-checks.ts';
import { createSimMemory } from '../../../sim/world/ports/memory.ts';
import { accepted, calmPlan, createScene, deployment, deploymentsPath, isReady } from '../world.ts';

test('a leak that is evicted again is named, slowed down and kept on its node, until a new revision', () => {
  const nodes = [1, 2, 3].map((number) => ({
    name: `peer-${number}`,
    voter: true,
    config: {},
    host: {},
    hasPressure: true,
  }));
  const scene = createScene(calmPlan(1, 3, { formed: true }), { nodes, createChecker: () => observer(() => {}) });
  for (const { number, host, pressure } of scene.world.machines) {
    pressure.memory = createSimMemory(host, 500 * 2 ** 20);
    scene.world.start(number);
  }
  scene.pass(3_000);
  const leaking = deployment('worker', 1);
  leaking.spec.template.spec.containers[0].env = [{ name: 'SIM_LEAK_MIB_PER_S', value: '25' }];
  accepted(scene.call(1, 'POST', deploymentsPath, leaking), 201);

  const pods = () => scene.call(1, 'GET', '/api/v1/namespaces/default/pods').object.items;
  const problems = () =>
    scene
      .leader()
      .life.peer.status()
      .problems.map(({ reason, subject }) => `${reason} ${subject}`);
  const createdMs = ({ metadata }) => Date.parse(metadata.creationTimestamp);
  scene.pass(120_000);
  const all = pods().sort((a, b) => createdMs(a) - createdMs(b));
  assert.equal(all.map(wasEvictedForGrowth), [true, true, true]);
  const [first, second, third] = all;
  assert.ok(createdMs(second) - evictedAtMs(first) < 5_000 && createdMs(third) - createdMs(second) >= 60_000);
  assert.is.not(second.spec.nodeName, first.spec.nodeName);
  assert.is(third.spec.nodeName, second.spec.nodeName);
  assert.equal(problems(), ['MemoryLeak deployment/default/worker']);

  accepted(scene.call(1, 'PATCH', `${deploymentsPath}/worker`, deployment('worker', 1)), 200);
  scene.pass(10_000);
  assert.ok(pods().some(isReady));
  assert.not.match(problems().join(), 'MemoryLeak');
});

test.run();
