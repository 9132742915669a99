// The restart of a hung compose service on a worker, across its peer's restart, and without a quorum.

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { failingCheckOf } from '../../../cluster/objects/records/projects/health-restarts.ts';
import { restartObstacle } from '../../../cluster/state/applications/health-restarts.ts';
import { clusterWithWorkers, core } from '../workers.ts';
import { accepted, deploymentsPath, isReady } from '../world.ts';

const minute = 60_000;

/** Returns once `web` fails its check on the worker. `db` runs on a member, so the worker doesn't know its pod. */
function withHungService(more = {}) {
  const scene = clusterWithWorkers({ workers: 1 });
  for (const [name, node, env] of [
    ['db', 'peer-1', {}],
    ['web', 'peer-4', { SIM_HANGS_AFTER_MS: '20000', SIM_HANGS_FIRST: '1', ...more }],
  ]) {
    const labels = { 'app.kubernetes.io/managed-by': 'shoal-deploy', 'app.kubernetes.io/name': name };
    const container = {
      name,
      image: 'shoal/app:1',
      env: Object.entries(env).map(([key, value]) => ({ name: key, value })),
      readinessProbe: { exec: { command: ['check'] } },
    };
    const spec = { nodeSelector: { 'kubernetes.io/hostname': node }, containers: [container] };
    scene.create(deploymentsPath, {
      metadata: { name, labels, annotations: { 'shoal.dev/compose': '{"restartsUnhealthy":true}' } },
      spec: { selector: { matchLabels: labels }, template: { metadata: { labels }, spec } },
    });
  }
  const web = () => scene.pods().find(({ spec }) => spec.containers[0].name === 'web');
  scene.until('a ready web', () => web() !== undefined && isReady(web()), minute);
  scene.until('a failing check', () => !isReady(web()), 2 * minute);
  return { scene, web, restarts: () => web().status.containerStatuses[0].restartCount };
}

test("a worker restarts it, and still knows after its peer's restart that it was healthy", () => {
  const { scene, web, restarts } = withHungService();
  scene.world.crash(4);
  scene.world.start(4);
  scene.pass(4.5 * minute);
  assert.is(restarts(), 0);
  scene.until('a healthy web', () => isReady(web()), 2 * minute);
  assert.is(restarts(), 1);
  assert.not.match(JSON.stringify(web().status.conditions), 'HealthCheckFailing');
});

test('a restarted peer obeys an order only once it has seen the check fail itself', () => {
  const { scene, web, restarts } = withHungService({ SIM_HANGS_FOR_MS: '40000' });
  scene.world.crash(4);
  const notice = { metadata: { annotations: { 'shoal.dev/restarting': 'stopped' } } };
  accepted(scene.call(1, 'PATCH', '/api/v1/nodes/peer-4', notice), 200);
  scene.pass(25_000);
  const { metadata, status } = web();
  const order = {
    containerID: status.containerStatuses[0].containerID,
    failingSince: failingCheckOf(web()).lastTransitionTime,
    count: 1,
  };
  const annotations = { 'shoal.dev/restart-order': JSON.stringify(order) };
  accepted(scene.call(1, 'PATCH', `${core}/pods/${metadata.name}`, { metadata: { annotations } }), 200);
  scene.world.start(4);
  scene.until('a healthy web', () => isReady(web()), minute);
  assert.equal([web().metadata.uid, restarts()], [metadata.uid, 0]);
});

test('a command of `shoal compose run` holds the restart back', () => {
  const { scene, web } = withHungService();
  assert.is(restartObstacle(scene.state(), web()), null);
  scene.create(`${core}/pods`, {
    metadata: { name: 'migrate', labels: { 'shoal.dev/one-off': 'run' } },
    spec: { containers: [{ name: 'run', image: 'shoal/app:1' }] },
  });
  assert.is(restartObstacle(scene.state(), web()), 'the one-off migrate runs');
});

test('nothing is restarted without a quorum, and the five minutes begin at its return', () => {
  const { scene, web, restarts } = withHungService();
  const containers = scene.running();
  for (const number of [2, 3]) scene.world.crash(number);
  scene.pass(6 * minute);
  for (const number of [2, 3]) scene.world.start(number);
  scene.pass(4.5 * minute);
  assert.equal(scene.running(), containers);
  scene.until('a healthy web', () => isReady(web()), 2 * minute);
  assert.is(restarts(), 1);
});

test.run();
