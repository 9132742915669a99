// Pods of a higher priority get their place on a full cluster, though the leader that makes room for them
// dies over it: who goes, and for whom, is one write, so the next leader finds all of it or nothing.

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { requestOf } from '../../../cluster/objects/kinds/requests.ts';
import { accepted, calmPlan, createScene, deployment, deploymentsPath, isReady } from '../world.ts';
import type { Scene } from '../world.ts';

const classesPath = '/apis/scheduling.k8s.io/v1/priorityclasses';

function important(): unknown {
  const made = deployment('high', 2, 1_000) as { spec: { template: { spec: object } } };
  Object.assign(made.spec.template.spec, { priorityClassName: 'high' });
  return made;
}

const readyOf = (scene: Scene, app: string): number =>
  scene.pods().filter((pod) => isReady(pod) && pod.metadata.labels?.['app'] === app).length;

for (const afterMs of [null, 0, 5, 20, 100, 1_000]) {
  test(`${afterMs === null ? 'nobody dies' : `the leader dies ${afterMs} ms after they came`}`, () => {
    const scene = createScene(calmPlan(afterMs ?? 7, 3));
    scene.form();
    accepted(scene.call(1, 'POST', deploymentsPath, deployment('usual', 6, 1_000)), 201);
    scene.settle();
    assert.is(readyOf(scene, 'usual'), 6, 'all that the three machines have');
    accepted(scene.call(1, 'POST', classesPath, { metadata: { name: 'high' }, value: 1_000 }), 201);
    const asked = scene.world.machines.find((each) => each !== scene.leader())?.number ?? 0;
    accepted(scene.call(asked, 'POST', deploymentsPath, important()), 201);
    if (afterMs !== null) {
      scene.pass(afterMs);
      scene.strike({ kind: 'crash', peers: [scene.leader()?.number ?? 0], forMs: 2_000 });
    }
    scene.until('both are ready', () => readyOf(scene, 'high') === 2, 60_000);
    // The rest wait for a place and leave everybody in theirs.
    scene.pass(60_000);
    assert.is(readyOf(scene, 'high'), 2);
    assert.is(readyOf(scene, 'usual'), 4, 'nobody went without need');
    const taken = scene.pods().filter(({ spec }) => (spec.nodeName ?? '') !== '').map(requestOf);
    assert.is(taken.reduce((sum, { cpuMilli }) => sum + cpuMilli, 0), 6_000);
  });
}

test.run();
