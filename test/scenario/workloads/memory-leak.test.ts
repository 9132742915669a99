// A workload that leaks memory, on simulated nodes whose memory pressure follows their containers' actual use.

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { evictedAtMs, wasEvictedForGrowth } from '../../../cluster/objects/records/memory/memory-evictions.ts';
import { observer } from '../../../sim/world/check/no-checks.ts';
import { createSimMemory } from '../../../sim/world/ports/memory.ts';
import { accepted, calmPlan, createScene, deployment, deploymentsPath, isReady } from '../world.ts';

/** Three nodes of 500 MiB, and a workload that gains 25 MiB a second. */
function startLeak(path, leaking) {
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
  leaking.spec.template.spec.containers[0].env = [{ name: 'SIM_LEAK_MIB_PER_S', value: '25' }];
  accepted(scene.call(1, 'POST', path, leaking), 201);

  const pods = () => scene.call(1, 'GET', '/api/v1/namespaces/default/pods').object.items;
  const problems = () =>
    scene
      .leader()
      .life.peer.status()
      .problems.map(({ reason, subject }) => `${reason} ${subject}`);
  const peakMib = () => (scene.call(1, 'GET', '/shoal/v1/memory').object.workloads[0]?.peak.bytes ?? 0) / 2 ** 20;
  return { scene, pods, problems, peakMib };
}

test('a Deployment that is repeatedly evicted for leaking memory is reported, and backs off on one node until it is updated', () => {
  const { scene, pods, problems, peakMib } = startLeak(deploymentsPath, deployment('worker', 1));
  const createdMs = ({ metadata }) => Date.parse(metadata.creationTimestamp);
  scene.pass(120_000);
  const all = pods().sort((a, b) => createdMs(a) - createdMs(b));
  assert.equal(all.map(wasEvictedForGrowth), [true, true, true]);
  const [first, second, third] = all;
  assert.ok(createdMs(second) - evictedAtMs(first) < 5_000 && createdMs(third) - createdMs(second) >= 60_000);
  assert.is.not(second.spec.nodeName, first.spec.nodeName);
  assert.is(third.spec.nodeName, second.spec.nodeName);
  assert.equal(problems(), ['MemoryLeak deployment/default/worker']);
  assert.ok(peakMib() > 200);

  accepted(scene.call(1, 'PATCH', `${deploymentsPath}/worker`, deployment('worker', 1)), 200);
  scene.pass(10_000);
  assert.ok(pods().some(isReady));
  assert.not.match(problems().join(), 'MemoryLeak');
  scene.pass(20_000);
  assert.ok(peakMib() > 0 && peakMib() < 100, `the fixed revision is estimated at ${peakMib()} MiB`);
});

test('a Job whose pod is evicted for its own leak fails, although it ignores disruptions', () => {
  const { template } = deployment('bills', 1).spec;
  const rules = [{ action: 'Ignore', onPodConditions: [{ type: 'DisruptionTarget', status: 'True' }] }];
  const spec = {
    backoffLimit: 0,
    podFailurePolicy: { rules },
    template: { spec: { ...template.spec, restartPolicy: 'Never' } },
  };
  const jobsPath = '/apis/batch/v1/namespaces/default/jobs';
  const { scene, pods } = startLeak(jobsPath, { metadata: { name: 'bills' }, spec });
  scene.pass(60_000);
  assert.equal(pods().map(wasEvictedForGrowth), [true]);
  const { conditions } = scene.call(1, 'GET', `${jobsPath}/bills`).object.status;
  assert.is(conditions.at(-1).type, 'Failed');
});

for (const kind of ['StatefulSet', 'DaemonSet']) {
  test(`a ${kind} that leaks memory is reported and restarts on the same node, although its evicted pods are deleted`, () => {
    const path = `/apis/apps/v1/namespaces/default/${kind.toLowerCase()}s`;
    function workload() {
      const { selector, template } = deployment('worker', 1).spec;
      return { metadata: { name: 'worker' }, spec: { selector, template } };
    }
    const { scene, pods, problems, peakMib } = startLeak(path, workload());
    const evictedFrom = () =>
      pods()
        .filter(wasEvictedForGrowth)
        .map(({ spec }) => spec.nodeName)
        .sort();
    scene.pass(40_000);
    assert.not.equal(evictedFrom(), []);
    assert.not.match(problems().join(), 'MemoryLeak');
    scene.pass(60_000);
    const nodes = evictedFrom();
    assert.not.equal(nodes, []);
    // Taint the node to make the scheduler prefer others. The leaking pod must still restart on this one.
    const taints = [{ key: 'busy', effect: 'PreferNoSchedule' }];
    accepted(scene.call(1, 'PATCH', `/api/v1/nodes/${nodes[0]}`, { spec: { taints } }), 200);
    scene.pass(28_000);
    assert.equal(
      pods()
        .filter(isReady)
        .map(({ spec }) => spec.nodeName)
        .sort(),
      nodes,
    );
    assert.equal(problems(), [`MemoryLeak ${kind.toLowerCase()}/default/worker`]);
    assert.ok(peakMib() > 200);

    accepted(scene.call(1, 'PATCH', `${path}/worker`, workload()), 200);
    scene.pass(30_000);
    assert.not.match(problems().join(), 'MemoryLeak');
    assert.ok(peakMib() < 100, `the fixed revision is estimated at ${peakMib()} MiB`);
  });
}

test.run();
