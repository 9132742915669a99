// A peer dies just after it has told its runtime to start a container. The runtime takes its time, and the
// peer is back before it is done: it finds a container that was made and does not run. If its pod has been
// deleted meanwhile, that container must go before the pod is said to be over; it once started afterwards.
// Found by `over-is-final`, seed 658.

import { test } from 'uvu';
import { accepted, calmPlan, createScene } from '../world.ts';

const podsPath = '/api/v1/namespaces/default/pods';
const pod = {
  apiVersion: 'v1', kind: 'Pod', metadata: { name: 'late' },
  spec: {
    restartPolicy: 'Never', nodeName: 'peer-2',
    containers: [{ name: 'app', image: 'shoal/job:1', resources: { requests: { cpu: '100m' } } }],
  },
};

for (const seed of [1, 2, 3, 4]) {
  test(`seed ${seed}: a start that the last process asked for comes too late`, () => {
    const scene = createScene(calmPlan(seed, 3)), { host } = scene.world.machine(2);
    scene.form();
    scene.strike({ kind: 'runtime', peer: 2, faults: { callMsMax: 6_000 }, forMs: 60_000 });
    accepted(scene.call(1, 'POST', podsPath, pod), 201);
    const isMade = (): boolean => host.inspect().containers.some(({ state }) => state === 'created');
    scene.until('it is made', isMade, 30_000);
    // The call to start it is on its way.
    scene.pass(50);
    scene.strike({ kind: 'crash', peers: [2], forMs: 20 });
    accepted(scene.call(1, 'DELETE', `${podsPath}/late`), 200);
    scene.pass(70_000);
    scene.settle();
  });
}

test.run();
