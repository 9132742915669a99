// Sharing and holding GPUs. Peers 1 and 3 have two cards each, and peer 2 has none.

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { createDeviceManager } from '../../../actors/agents/kubelet/devices.ts';
import { gpuOffers } from '../../../actors/agents/kubelet/gpus.ts';
import { withGpus } from '../../../actors/member/status/nodes/gpu-problems.ts';
import { gpusOn, noGpus } from '../../../cluster/objects/records/nodes/gpus.ts';
import { accepted, calmPlan, createScene, deployment, deploymentsPath, isReady } from '../world.ts';

const [shared, exclusive] = ['shoal.dev/shared-gpu', 'nvidia.com/gpu'];
const podsPath = '/api/v1/namespaces/default/pods';
const needing = (needs) => ({ 'shoal.dev/gpu-needs': JSON.stringify(needs) });

function cluster() {
  const scene = createScene(calmPlan(1, 3, { setup: { equipment: ['devices'] } }));
  scene.form();
  const node = (n) => scene.call(2, 'GET', `/api/v1/nodes/peer-${n}`).object;
  const driversAre = (state) =>
    scene.until(
      `the drivers to be ${state}`,
      () => [1, 3].every((n) => gpusOn(node(n)).nvidia?.state === state),
      10_000,
    );
  driversAre('ready');
  const pod = (name) => scene.pods().find(({ metadata }) => metadata.name === name);
  const refusalOf = (name) => pod(name)?.status.conditions?.find(({ reason }) => reason === 'Unschedulable')?.message;
  return {
    scene,
    node,
    pod,
    /** Returns the pod's node, or why it has none. */
    start(name, limits, { needs, on } = {}) {
      const containers = [{ name: 'main', image: 'shoal/app:1', resources: { limits } }];
      const spec = { containers, nodeSelector: on && { 'kubernetes.io/hostname': on } };
      accepted(
        scene.call(2, 'POST', podsPath, { metadata: { name, annotations: needs && needing(needs) }, spec }),
        201,
      );
      scene.until(name, () => pod(name) !== undefined && (isReady(pod(name)) || refusalOf(name) !== undefined), 30_000);
      return refusalOf(name) ?? pod(name).spec.nodeName;
    },
    setDrivers(state) {
      for (const machine of scene.world.machines) scene.world.equipment.devices.setDriver(machine, state);
      driversAre(state);
    },
  };
}

test("sharers don't add up, and a holder gets only cards that nobody shares", () => {
  const { start, node, scene, pod } = cluster();
  assert.equal(
    [1, 2].map((n) => node(n).status.allocatable[shared]),
    ['10k', undefined],
  );
  const on = 'peer-1';
  assert.is(start('one', { [shared]: 1 }, { on }), on);
  assert.is(start('holder', { [exclusive]: 1 }, { on }), on);
  for (const name of ['all', 'too'])
    assert.is(start(name, { [shared]: 1 }, { on, needs: { main: { nvidia: 'all' } } }), on);
  assert.match(start('two', { [shared]: 2 }, { on }), '1 node(s) had their GPUs held by a pod');
  assert.match(start('second', { [exclusive]: 1 }, { on }), '1 node(s) had their GPUs in use by sharers');
  assert.match(start('three', { [shared]: 3 }), '1 node(s) had no NVIDIA GPU, 2 node(s) had fewer than 3 NVIDIA GPUs');
  accepted(scene.call(2, 'DELETE', `${podsPath}/holder`), 200);
  scene.until('the freed card to be shared', () => isReady(pod('two')), 60_000);
});

test('a UUID ties a pod to its node', () => {
  const { start, node } = cluster();
  const nvidia = [gpusOn(node(3)).cards[1].id];
  assert.is(start('tied', { [shared]: 1 }, { needs: { main: { nvidia } } }), 'peer-3');
});

function confine(scene, gpusAllowed = null) {
  const labels = { 'shoal.dev/confined': 'default', 'shoal.dev/gpus-allowed': gpusAllowed };
  accepted(scene.call(2, 'PATCH', '/api/v1/namespaces/default', { metadata: { labels } }), 200);
}

test("cards that one node offers to all namespaces don't open those of the others", () => {
  const { start, scene, pod } = cluster();
  const offer = { [exclusive]: '1' };
  confine(scene);
  assert.is(start('open', offer, { on: 'peer-2' }), 'peer-2');
  assert.match(start('closed', offer, { on: 'peer-1' }), '1 node(s) had GPUs that the namespace may not use');
  const spec = {
    nodeName: 'peer-1',
    containers: [{ name: 'main', image: 'shoal/app:1', resources: { limits: offer } }],
  };
  accepted(scene.call(2, 'POST', podsPath, { metadata: { name: 'bound' }, spec }), 201);
  scene.until('the rejection', () => pod('bound')?.status.reason === 'GpuNotAllowed', 15_000);
  confine(scene, 'true');
  scene.until('the grant to help', () => isReady(pod('closed')), 30_000);
});

test("without a grant, a variable gets no card from NVIDIA's runtime", () => {
  const { scene } = cluster();
  const pod = { metadata: { namespace: 'default' }, spec: { containers: [{ name: 'main' }] } };
  function valuesOn(node) {
    const services = {
      host: { ports: { devices: {} } },
      self: { name: node },
      state: () => scene.world.checker.history.state,
    };
    const spec = { name: 'main', env: [{ name: 'NVIDIA_VISIBLE_DEVICES', value: 'all' }] };
    let values;
    createDeviceManager(services).attach(pod, spec, ({ env }) => (values = env.map(({ value }) => value)));
    return values;
  }
  assert.equal(valuesOn('peer-1'), ['all']);
  confine(scene);
  assert.equal([valuesOn('peer-1'), valuesOn('peer-2')], [['void'], ['all']]);
  confine(scene, 'true');
  assert.equal(valuesOn('peer-1'), ['all']);
});

test("a node whose device plugin offers the cards isn't told to set them up", () => {
  const { scene } = cluster();
  function problemsWith(nvidia) {
    const annotations = { 'shoal.dev/gpus': JSON.stringify({ ...noGpus, nvidia }) };
    accepted(scene.call(2, 'PATCH', '/api/v1/nodes/peer-2', { metadata: { annotations } }), 200);
    return withGpus({ problems: [] }, scene.world.checker.history.state, 0).problems.map(({ reason }) => reason);
  }
  assert.equal(problemsWith({ state: 'cdi-off' }), ['GpuNotSetUp']);
  assert.equal(problemsWith({ state: 'cdi-off', plugin: 'cards' }), []);
});

test('a node that has never been able to hand its cards over leaves nvidia.com/gpu as it is', () => {
  const cards = [{ vendor: 'nvidia', id: 'GPU-0', model: 'L4' }];
  const offerWith = (nvidia) => gpuOffers({ ...noGpus, cards, nvidia }, noGpus)[exclusive];
  assert.is(offerWith({ state: 'cdi-off', version: '580' }), undefined);
  assert.equal(offerWith({ state: 'cdi-off', version: '580', wasReady: true }), { total: 1, healthy: 0 });
});

test("a driver's trouble holds up only new pods that use the GPU", () => {
  const { start, setDrivers, scene, pod } = cluster();
  start('running', { [shared]: 1 });
  setDrivers('hung');
  assert.match(start('new', { [shared]: 1 }), "2 node(s) had an NVIDIA driver that doesn't answer");
  assert.match(start('database', {}, { needs: { model: { nvidia: 'all' } } }), /^peer-[13]$/);
  setDrivers('toolkit-missing');
  assert.match(start('cache', {}, { needs: { model: { nvidia: 'all' } } }), /^peer-[13]$/);
  assert.ok(isReady(pod('running')));
  setDrivers('ready');
  scene.until('the new pod to start', () => isReady(pod('new')), 15_000);
});

test('a rolling update starts a sharer only once its predecessor has stopped', () => {
  const { scene } = cluster();
  const model = deployment('model', 2);
  const { spec } = model.spec.template;
  Object.assign(spec, { nodeSelector: { 'kubernetes.io/hostname': 'peer-1' }, terminationGracePeriodSeconds: 10 });
  Object.assign(spec.containers[0], {
    resources: { limits: { [shared]: 1 } },
    env: [{ name: 'SIM_IGNORE_TERM', value: '1' }],
  });
  model.spec.strategy = { rollingUpdate: { maxSurge: 0, maxUnavailable: 1 } };
  accepted(scene.call(2, 'POST', deploymentsPath, model), 201);
  scene.settle();
  accepted(
    scene.call(2, 'PATCH', `${deploymentsPath}/model`, { spec: { template: { metadata: { labels: { v: '2' } } } } }),
    200,
  );
  let most = 0;
  function isUpdated() {
    const { containers } = scene.world.machine(1).host.inspect();
    most = Math.max(most, containers.filter(({ state }) => state === 'running').length);
    return scene.pods().filter((pod) => pod.metadata.labels.v === '2' && isReady(pod)).length === 2;
  }
  scene.until('the update', isUpdated, 120_000);
  assert.is(most, 2);
});

test.run();
