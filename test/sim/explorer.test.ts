// Every kind in the registry has a valid sample, which can be created, changed, read and deleted on any peer.

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { createRandom } from '../../cluster/random.ts';
import { createUserClient } from '../../sim/swarm/users/client.ts';
import { lifeOf } from '../../sim/swarm/users/explorer.ts';
import { sampledResources, sampleNamespace } from '../../sim/swarm/users/samples.ts';
import { accepted, calmPlan, createScene } from '../scenario/world.ts';

test('every kind goes through its life and leaves nothing behind', () => {
  const scene = createScene(calmPlan(1, 3)),
    random = createRandom(1);
  const client = createUserClient(scene.world, 'explorer', random);
  scene.form();
  accepted(scene.call(1, 'POST', '/api/v1/namespaces', { metadata: { name: sampleNamespace } }), 201);
  const problems = sampledResources.flatMap((resource, number) => {
    const script = lifeOf(resource, number, random);
    let step = script.next();
    while (!step.done) {
      let answer;
      client.call(step.value, (result) => {
        answer = result;
      });
      scene.until('an answer', () => answer !== undefined, 10_000);
      step = script.next(answer);
    }
    return step.value === null ? [] : `${resource.kind}: ${step.value}`;
  });
  assert.equal(problems, []);
  scene.settle();
});

test.run();
