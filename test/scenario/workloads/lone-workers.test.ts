// A compose service that nothing depends on, and that names no port, never runs twice.

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { isReady } from '../../../cluster/objects/conditions.ts';
import { list } from '../../../cluster/state/query.ts';
import { accepted, calmPlan, createScene, deployment, deploymentsPath } from '../world.ts';
import { composeFile, withShop } from './deployed-shop.ts';

function version(tag, more = {}, others = {}) {
  const file = composeFile({ clock: { image: `shop/clock:${tag}`, restart: 'always', ...more }, ...others });
  delete file.services.db;
  delete file.volumes.data;
  return file;
}

/** The most containers of the service that ran at once during the command. */
async function mostDuring(shop, command) {
  let most = 0;
  let isOver = false;
  shop.cluster.watch(50, () => {
    if (!isOver) most = Math.max(most, shop.tagsOf('clock').split(',').length);
  });
  await command();
  isOver = true;
  return most;
}

test('a deployment stops a lone worker first, unless the file says that two may run', () =>
  withShop(version(1), async (shop) => {
    const deploy = (file) => mostDuring(shop, () => shop.succeeds('deploy --confirm shop', file));
    assert.is(await deploy(version(2)), 1);
    assert.is(await mostDuring(shop, () => shop.succeeds('deploy --rollback', version(2))), 1);
    assert.is(await mostDuring(shop, () => shop.succeeds('compose restart')), 1);
    assert.is(await deploy(version(3, { deploy: { update_config: { order: 'start-first' } } })), 2);
    assert.is(await deploy(version(4, { expose: ['80'] })), 2);
    assert.is(await deploy(version(5)), 1);
    const web = { image: 'shop/web:1', expose: ['80'], depends_on: { clock: { condition: 'service_started' } } };
    const podNames = () => list(shop.cluster.state(), 'core/pods', 'shop').map(({ metadata }) => metadata.name);
    const [before] = podNames();
    await deploy(version(5, {}, { web }));
    assert.ok(podNames().includes(before), 'ceasing to be lone restarts nothing');
    assert.is(await deploy(version(6, {}, { web })), 2);
  }));

test("a deployment waits for a lone worker's last job beyond its timeout", () =>
  withShop(version('busy', { stop_grace_period: '1m0s' }), async (shop) => {
    const beganMs = shop.cluster.loop.now();
    const next = version(2, { stop_grace_period: '1m0s' });
    assert.is(await mostDuring(shop, () => shop.succeeds('deploy --timeout 20s', next)), 1);
    assert.ok(shop.cluster.loop.now() - beganMs > 60_000);
  }));

test('a deployment fails if the successor of a running lone worker exits with 0', () =>
  withShop(version(1, { restart: undefined }), async (shop) => {
    const quitting = version('quits', { restart: undefined });
    assert.match(await shop.fails('deploy', quitting), 'clock failed: it exited with code 0');
    assert.match(await shop.succeeds('deploy', quitting), 'clock: finished');
  }));

function worker(image = 'shoal/clock:1') {
  const object = deployment('clock', 1);
  object.metadata.annotations = { 'shoal.dev/lone': 'true' };
  const { spec } = object.spec.template;
  spec.terminationGracePeriodSeconds = 4;
  // It uses all of its grace period, which leaves a successor time to start beside it.
  spec.containers = [{ name: 'clock', image, env: [{ name: 'SIM_IGNORE_TERM', value: '1' }] }];
  return object;
}

function running(peers, { object = worker(), ...options } = {}) {
  const scene = createScene(calmPlan(1, peers, { formed: true, setup: { authority: 'fresh' }, ...options }));
  scene.form();
  accepted(scene.call(1, 'POST', deploymentsPath, object), 201);
  const state = () => scene.world.checker.history.state;
  const pods = () => list(state(), 'core/pods', 'default');
  const containers = () => scene.world.checker.containers.live().filter(({ container }) => container.name === 'clock');
  const uids = () => containers().map(({ container }) => container.pod.uid);
  function alone(what, condition, ms = 30_000) {
    const check = () => {
      assert.ok(containers().length <= 1, `two run while waiting for ${what}`);
      return condition();
    };
    scene.until(what, check, ms);
  }
  alone('the first pod', () => pods().some(isReady));
  return {
    ...scene,
    pods,
    uids,
    alone,
    home: () => Number(pods().find(isReady).spec.nodeName.at(-1)),
    leases: () => list(state(), 'coordination.k8s.io/leases', 'kube-node-lease').filter(isFence),
    update: (change) => accepted(scene.call(1, 'PATCH', `${deploymentsPath}/clock`, change), 200),
    /** Runs `act`, and waits until another pod's container runs. */
    replace(what, act, ms) {
      const [old] = uids();
      act(pods().find(isReady));
      alone(what, () => uids().length === 1 && uids()[0] !== old, ms);
      alone(`a ready pod after ${what}`, () => pods().some((pod) => isReady(pod) && pod.metadata.uid !== old));
    },
  };
}

const isFence = ({ metadata }) => metadata.name.startsWith('fence-');
const podPath = ({ metadata }) => `/api/v1/namespaces/default/pods/${metadata.name}`;
const reasonOf = (pod) => pod.status?.containerStatuses?.[0].state.waiting?.reason;

function cutOff(scene, peers, forMs) {
  const a = [scene.home()];
  const b = Array.from({ length: peers }, (_, index) => index + 1).filter((each) => each !== a[0]);
  scene.strike({ kind: 'partition', a, b, direction: 'both', forMs });
}

test('on a worker node, the next pod starts only once the last has stopped', () => {
  const placed = (image) => {
    const object = worker(image);
    object.spec.template.spec.nodeSelector = { 'shoal.dev/worker': 'true' };
    return object;
  };
  const scene = running(5, { workers: 2, object: placed() });
  scene.replace('an update', () => scene.update({ spec: placed('shoal/clock:2').spec }));
  scene.replace('a deletion', (pod) => accepted(scene.call(1, 'DELETE', podPath(pod)), 200));
  scene.replace('a partition', () => cutOff(scene, 5, 60_000), 20_000);
});

test('without a grace period or a fence, a deleted pod keeps its turn until its node has stopped it', () => {
  const object = worker();
  object.spec.template.spec.terminationGracePeriodSeconds = 0;
  const scene = running(1, { object });
  scene.replace('a deletion', (pod) => {
    accepted(scene.call(1, 'DELETE', podPath(pod)), 200);
    assert.is(scene.call(1, 'GET', podPath(pod)).object.metadata.deletionGracePeriodSeconds, 1);
  });
  const next = worker('shoal/clock:2');
  next.spec.template.spec.terminationGracePeriodSeconds = 0;
  scene.replace('an update', () => scene.update({ spec: next.spec }));
});

test('with three voters, it fails over within 20 s, even while an update waits for its image', () => {
  const scene = running(3);
  const before = scene.uids();
  scene.update({ spec: worker('shoal/missing:2').spec });
  scene.alone('a failed pull', () => scene.pods().some((pod) => reasonOf(pod) === 'ImagePullBackOff'));
  assert.equal(scene.uids(), before);
  scene.replace('a partition', () => cutOff(scene, 3, 60_000), 20_000);
});

test("it leaves a node whose engine stays down, once it can't be running there", () => {
  const scene = running(3);
  const fault = { kind: 'runtime-down', peer: scene.home(), containers: 'live', forMs: 600_000 };
  const [old] = scene.uids();
  scene.strike(fault);
  scene.alone('its successor', () => scene.uids().some((uid) => uid !== old), 150_000);
});

test('a smaller cluster replaces it without a fence, and can update it while the old node is away', () => {
  const object = worker();
  const preference = { matchExpressions: [{ key: 'kubernetes.io/hostname', operator: 'In', values: ['peer-2'] }] };
  const preferred = [{ weight: 100, preference }];
  object.spec.template.spec.affinity = { nodeAffinity: { preferredDuringSchedulingIgnoredDuringExecution: preferred } };
  const scene = running(2, { object });
  assert.equal([scene.home(), scene.leases()], [2, []]);
  scene.replace('a power cut', () => scene.strike({ kind: 'power', peers: [2], forMs: 300_000 }));
  scene.replace('an update', () => scene.update({ spec: worker('shoal/clock:2').spec }));
});

test('a running pod is fenced in place once its Deployment is lone', () => {
  const scene = running(3, { object: { ...worker(), metadata: { name: 'clock' } } });
  const before = scene.uids();
  assert.equal(scene.leases(), []);
  scene.update({ metadata: worker().metadata });
  scene.alone('a lease', () => scene.leases().length === 1);
  assert.equal(scene.uids(), before);
  scene.replace('a partition', () => cutOff(scene, 3, 60_000), 20_000);
});

test("it outlasts its peer's restart, and leaves a host that shuts down without waiting for its lease", () => {
  const scene = running(3);
  const before = scene.uids();
  scene.strike({ kind: 'roll', order: [scene.home()], everyMs: 60_000, forMs: 60_000 });
  scene.pass(25_000);
  assert.is(scene.leases()[0].spec.leaseDurationSeconds, 60);
  scene.pass(12_000);
  assert.equal([scene.uids(), scene.pods()[0].status.containerStatuses[0].restartCount], [before, 0]);
  assert.is(scene.leases()[0].spec.leaseDurationSeconds, 8);
  scene.replace('a shutdown', () => scene.strike({ kind: 'shutdown', peer: scene.home(), forMs: 60_000 }), 10_000);
});

test('a second replica runs beside the first', () => {
  const scene = running(3);
  scene.update({ spec: { replicas: 2 } });
  scene.until('both pods', () => scene.pods().filter(isReady).length === 2, 10_000);
});

test.run();
