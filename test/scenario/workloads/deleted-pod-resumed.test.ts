// A peer that restarts without a quorum may hold a state from before a deletion that it has already carried out.

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { accepted, calmPlan, createScene, deployment, deploymentsPath } from '../world.ts';

test('without a quorum, a peer resumes its replicas but not one that it has removed', () => {
  const scene = createScene(calmPlan(1, 3));
  const { world } = scene;
  scene.form();
  accepted(scene.call(1, 'POST', deploymentsPath, deployment('web', 6)), 201);
  scene.settle();
  scene.pass(2_000);
  const machine = world.machines.find((each) => each !== scene.leader());
  const [deleted, kept] = scene
    .pods()
    .filter(({ spec }) => spec.nodeName === machine.name)
    .map((pod) => pod.metadata);
  const putBack = machine.disk.backUp();
  accepted(scene.call(1, 'DELETE', `/api/v1/namespaces/default/pods/${deleted.name}`), 200);
  scene.until('the pod is gone', () => scene.pods().every(({ metadata }) => metadata.uid !== deleted.uid), 40_000);

  for (const { number } of world.machines) world.crash(number, true);
  putBack();
  world.checker.restored(machine.id);
  world.start(machine.number);
  scene.pass(40_000);
  assert.is(world.checker.containers.homeOf(kept.uid), machine.name);
  assert.is(world.checker.containers.homeOf(deleted.uid), null);
});

test.run();
