// The applications that the dashboard's tests look at, and a simulated cluster of 100 nodes.

import { startGateway } from '../../../runtime/dashboard/gateway.ts';
import { createRehearsals } from '../../../runtime/dashboard/rehearsals.ts';
import { scalePlan } from '../../../sim/swarm/scale.ts';
import { createScene, deployment, deploymentsPath, isReady } from '../../scenario/world.ts';

export const markup = '<img src=x onerror=alert(1)>';

export const podSpec = (script) => ({
  terminationGracePeriodSeconds: 1,
  containers: [{ name: 'app', image: 'shoal.dev/host', command: ['/bin/sh', '-c', script] }],
});

export function application(name, replicas) {
  const object = deployment(name, replicas);
  object.spec.template.spec = podSpec(`echo ${name} is listening; exec sleep 3600`);
  return object;
}

/** Simulated time passes only while a request is answered, or when the test says so. */
export async function hundredNodes() {
  const nodes = Array.from({ length: 100 }, (_, index) => ({
    name: `node-${index + 1}`,
    voter: index < 5,
    host: {},
    config: { labels: { 'topology.kubernetes.io/zone': 'abc'[index % 3] } },
  }));
  const scene = createScene(scalePlan({ seed: 1, peers: nodes.length }), { nodes });
  async function upstream(target) {
    const [path, query] = target.split('?');
    const { status, object } = scene.call(2, 'GET', path, undefined, query);
    return { status, body: JSON.stringify(object) };
  }
  for (const { number } of scene.world.machines) scene.world.start(number);
  scene.pass(5_000);
  scene.call(2, 'POST', deploymentsPath, deployment('web', 150));
  scene.until('pods run', () => scene.pods().filter(isReady).length === 150, 60_000);
  return {
    scene,
    gateway: await startGateway({ port: 0, upstream, rehearsals: createRehearsals(['-v']), printLink() {} }),
  };
}
