// Tests when nodes hold (delay) new connections to a deployed service while its pod is being replaced.

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { objectKey } from '../../../cluster/ids.ts';
import { resources } from '../../../cluster/objects/objects.ts';
import { get } from '../../../cluster/state/query.ts';
import { listsReadyEndpoint } from '../../../cluster/state/network/service-slices.ts';
import { accepted, isReady } from '../world.ts';
import { deployedSite, ingressPath, webPath } from './deployed-site.ts';

function stage(options) {
  const { scene, call } = deployedSite(options);
  const routes = () =>
    scene.world.machines
      .filter(({ life }) => life !== null)
      .flatMap(({ traffic }) => traffic.routes().filter(({ name }) => name.startsWith('default/web')));
  /** Runs for `ms`, and returns the outcomes that new connections had on any node: held, served or refused. */
  function during(ms) {
    const seen = new Set();
    for (let left = ms; left > 0; left -= 50) {
      scene.pass(50);
      for (const { handover, backends } of routes()) {
        if (handover !== undefined) seen.add('held');
        else seen.add(backends.length > 0 ? 'served' : 'refused');
      }
    }
    return [...seen].sort();
  }
  const pod = () => scene.pods().find((each) => each.metadata.namespace === 'default' && isReady(each));
  const change = (spec) => accepted(call('PATCH', webPath, { spec }), 200);
  return { scene, call, during, pod, change };
}

test('while a pod is replaced, new connections to its Service are delayed until the new pod is ready', () => {
  const { scene, call, during, pod, change } = stage();
  const update = () => change({ template: { metadata: { annotations: { version: '2' } } } });
  const evict = (path, name) =>
    accepted(call('POST', `${path}/eviction`, { apiVersion: 'policy/v1', kind: 'Eviction', metadata: { name } }), 201);
  // A request that is still running keeps the old pod for the whole pause.
  scene.world.machine(1).podNetwork.connect(pod().status.podIP);
  update();
  const { name } = scene.pods().find(({ metadata }) => metadata.namespace === 'default').metadata;
  const pathOf = (each) => `/api/v1/namespaces/default/pods/${each}`;
  scene.pass(500);
  assert.equal(during(1_000), ['held']);
  assert.ok(call('GET', pathOf(name)).object.status.containerStatuses[0].state.running);
  assert.equal([during(12_000), during(100)], [['held', 'served'], ['served']]);
  evict(pathOf(pod().metadata.name), pod().metadata.name);
  assert.equal([during(12_000), during(100)], [['held', 'served'], ['served']]);
});

test('a pod without connections is stopped as soon as every node delays new ones, and not before', () => {
  const { scene, pod, change } = stage();
  const { uid } = pod().metadata;
  const isRunning = () => scene.world.checker.containers.live().some(({ container }) => container.pod.uid === uid);
  change({ template: { spec: { nodeSelector: { no: 'where' } } } });
  scene.until('the old pod to stop', () => !isRunning(), 1_000);
  const routes = scene.world.machines.flatMap(({ traffic }) => traffic.routes());
  const own = routes.filter(({ name }) => name.startsWith('default/web'));
  assert.ok(own.length >= 3 && own.every(({ handover }) => handover !== undefined));
});

test('new connections to a Service are delayed for at most 30 s if no replacement pod starts, and then refused', () => {
  const { scene, during, change } = stage();
  change({ template: { spec: { nodeSelector: { no: 'where' } } } });
  scene.pass(1_000);
  assert.equal(during(28_000), ['held']);
  scene.pass(3_000);
  assert.equal(during(2_000), ['refused']);
});

test('new connections to a Service are not delayed after the loss of a node, or after scaling to zero', () => {
  const { scene, during, pod, change } = stage();
  const { number, name } = scene.world.machines.find((each) => each.name === pod().spec.nodeName);
  scene.strike({ kind: 'power', peers: [number], forMs: 120_000 });
  assert.not(during(40_000).includes('held'));
  assert.is.not(pod().spec.nodeName, name);
  change({ replicas: 0 });
  assert.not(during(3_000).includes('held'));
});

test('a stopped service refuses new connections at once, and its pod runs until the open ones have closed', () => {
  const { scene, during, pod, change } = stage();
  const sleeping = {
    name: 'web',
    image: 'shoal/app:1',
    ports: [{ containerPort: 80 }],
    lifecycle: { preStop: { sleep: { seconds: 5 } } },
  };
  change({ template: { spec: { containers: [sleeping] } } });
  scene.until('a pod that drains', () => pod()?.spec.containers[0].lifecycle !== undefined, 30_000);
  const { metadata, status } = pod();
  const isRunning = () =>
    scene.world.checker.containers.live().some(({ container }) => container.pod.uid === metadata.uid);
  const connection = scene.world.machine(1).podNetwork.connect(status.podIP);
  change({ replicas: 0 });
  scene.pass(500);
  assert.equal(during(1_000), ['refused']);
  assert.ok(isRunning());
  connection.close();
  scene.until('the pod to stop', () => !isRunning(), 700);
});

test('Traefik always has a ready endpoint or the cluster address of a sticky service during its handover', () => {
  const { scene, call, change } = stage({ sticky: true });
  const backend = call('GET', ingressPath).object.spec.rules[0].http.paths[0].backend.service.name;
  function route() {
    const state = scene.leader().life.peer.state();
    const service = get(state, objectKey(resources.services, 'default', backend));
    if (service.metadata.annotations['traefik.ingress.kubernetes.io/service.nativelb'] !== 'false') return 'address';
    return listsReadyEndpoint(state, service) ? 'endpoints' : 'nowhere';
  }
  const routes = [route()];
  change({ template: { metadata: { annotations: { version: '2' } } } });
  scene.until(
    'the handover to end',
    () => {
      if (route() !== routes.at(-1)) routes.push(route());
      return routes.length === 3;
    },
    20_000,
  );
  assert.equal(routes, ['endpoints', 'address', 'endpoints']);
  change({ replicas: 0 });
  scene.pass(1_000);
  assert.is(route(), 'address');
});

test.run();
