// Tests how quickly a service of `shoal deploy` recovers. An unready container is probed more often, and one that
// crashed during another service's outage restarts when that outage ends.

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { startAudits } from '../../../sim/world/audits.ts';
import { accepted, calmPlan, createScene, isReady } from '../world.ts';

const core = '/api/v1/namespaces/default';
const deployed = (name) => ({ 'app.kubernetes.io/managed-by': 'shoal-deploy', 'app.kubernetes.io/name': name });
const readinessProbe = { tcpSocket: { port: 1 }, periodSeconds: 30, failureThreshold: 3 };
const crashing = { SIM_EXIT_AFTER_MS: 200, SIM_EXIT_CODE: 1 };

/** Starts a one-node cluster. With `onWorker`, adds a worker node and runs the pods there. */
function cluster({ onWorker = false } = {}) {
  const plan = onWorker ? calmPlan(1, 2, { workers: 1, setup: { authority: 'fresh' } }) : calmPlan(1, 1);
  const scene = createScene(plan);
  startAudits(scene.world);
  scene.form();
  const create = (resource, object) => accepted(scene.call(1, 'POST', `${core}/${resource}`, object), 201);
  const pod = (name) => scene.pods().find(({ metadata }) => metadata.name === name);
  const status = (name) => pod(name).status.containerStatuses[0];
  return {
    ...scene,
    status,
    isReady: (name) => isReady(pod(name)),
    service: (name) =>
      create('services', {
        metadata: { name, labels: deployed(name) },
        spec: { selector: deployed(name), ports: [{ port: 80 }] },
      }),
    run(name, variables, { labels = deployed(name), ...container } = {}) {
      const env = Object.entries(variables).map(([key, value]) => ({ name: key, value: String(value) }));
      const containers = [{ name: 'app', image: 'shoal/app:1', env, ...container }];
      const spec = { nodeName: onWorker ? 'peer-2' : 'peer-1', terminationGracePeriodSeconds: 1, containers };
      create('pods', { metadata: { name, labels }, spec });
    },
    remove: (name) => accepted(scene.call(1, 'DELETE', `${core}/pods/${name}`), 200),
  };
}

test('an unready container of `shoal deploy` is probed every second, but only for five minutes', () => {
  const scene = cluster();
  scene.run('db', { SIM_SERVES_AFTER_MS: 35_000 }, { readinessProbe });
  scene.run('other', { SIM_SERVES_AFTER_MS: 35_000 }, { readinessProbe, labels: {} });
  scene.run('late', { SIM_SERVES_AFTER_MS: 305_000 }, { readinessProbe });
  scene.pass(39_000);
  assert.equal([scene.isReady('db'), scene.isReady('other')], [true, false]);
  scene.pass(280_000);
  assert.equal([scene.isReady('other'), scene.isReady('late')], [true, false]);
  scene.pass(20_000);
  assert.ok(scene.isReady('late'));
});

test('a new server of `shoal deploy` is found within a fraction of a second, and its first tries are no failures', () => {
  const scene = cluster();
  scene.run('web', { SIM_SERVES_AFTER_MS: 250 }, { readinessProbe });
  scene.run('other', { SIM_SERVES_AFTER_MS: 250 }, { readinessProbe, labels: {} });
  const readyAfterMs = {};
  for (let ms = 0; ms < 5_000; ms += 50) {
    scene.pass(50);
    for (const name of ['web', 'other'].filter(scene.isReady)) readyAfterMs[name] ??= ms;
  }
  assert.ok(readyAfterMs.web + 500 <= readyAfterMs.other, JSON.stringify(readyAfterMs));
  const { items } = scene.call(1, 'GET', `${core}/events`).object;
  const warned = items.filter(({ reason }) => reason === 'Unhealthy').map(({ involvedObject }) => involvedObject.name);
  assert.equal(warned, ['other']);
});

test("frequent probing doesn't make a container unready sooner, but makes it ready again within seconds", () => {
  const scene = cluster();
  scene.run('db', { SIM_HANGS_AFTER_MS: 5_000, SIM_HANGS_FOR_MS: 95_000 }, { readinessProbe });
  scene.pass(88_000);
  assert.ok(scene.isReady('db'), 'only two of its probes have failed');
  scene.pass(8_000);
  assert.not(scene.isReady('db'));
  scene.pass(9_000);
  assert.ok(scene.isReady('db'));
});

for (const [where, onWorker] of [
  ['a member', false],
  ['a worker', true],
]) {
  test(`on ${where}, a container that crashed during another service's outage restarts as soon as the outage ends`, () => {
    const scene = cluster({ onWorker });
    scene.service('db');
    scene.run('web', { ...crashing, SIM_EXIT_CODE: 2 });
    scene.run('other', crashing, { labels: {} });
    const restarts = () => ['web', 'other'].map((name) => scene.status(name).restartCount);
    scene.pass(40_000);
    assert.equal(restarts(), [3, 3]);
    scene.run('db', {});
    scene.until('the database', () => scene.isReady('db'), 5_000);
    scene.pass(2_000);
    assert.equal(restarts(), [4, 3]);
    scene.pass(11_000);
    assert.equal(restarts(), [5, 3], 'its back-off begins again');
  });
}

test("a container that was already crashing before another service's outage keeps its back-off", () => {
  const scene = cluster();
  scene.service('db');
  scene.run('db', {});
  scene.pass(5_000);
  scene.run('web', crashing);
  scene.pass(50_000);
  scene.remove('db');
  scene.pass(5_000);
  scene.run('db', {});
  scene.pass(6_000);
  assert.equal([scene.isReady('db'), scene.status('web').restartCount], [true, 3]);
});

test("two crash-looping services don't keep resetting each other's restart back-off", () => {
  const scene = cluster();
  for (const name of ['a', 'b']) {
    scene.service(name);
    scene.run(name, { ...crashing, SIM_EXIT_AFTER_MS: 1_500 });
    scene.pass(4_000);
  }
  scene.pass(200_000);
  for (const name of ['a', 'b']) assert.ok(scene.status(name).restartCount <= 7, name);
});

// A regression test for seed 7700302, where the simulator assumed that the restarted kubelet got the probe's result.
test("a liveness probe that was in flight when the kubelet crashed doesn't restart the container", () => {
  const scene = cluster();
  const livenessProbe = { tcpSocket: { port: 2 }, periodSeconds: 20, timeoutSeconds: 15, failureThreshold: 1 };
  scene.run('app', { SIM_HANGS_AFTER_MS: 10_000, SIM_HANGS_FOR_MS: 12_000 }, { livenessProbe, labels: {} });
  scene.pass(24_000);
  scene.strike({ kind: 'throws', unit: 'agents/kubelet', oneIn: 1, forMs: 100 });
  // Create a pod to trigger the injected crash, which happens when the kubelet next handles an event.
  scene.run('trigger', {}, { labels: {} });
  scene.pass(45_000);
  assert.is(scene.status('app').restartCount, 0);
});

test.run();
