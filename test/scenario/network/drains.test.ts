// Tests when a deployed service's old pod gets its stop signal, on three members and a worker.

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { drainLimits } from '../../../cluster/limits/drain.ts';
import { clusterWithWorkers, core } from '../workers.ts';
import { accepted, isReady } from '../world.ts';

const labels = { 'app.kubernetes.io/managed-by': 'shoal-deploy', 'app.kubernetes.io/name': 'web' };
const fullMs = drainLimits.seconds * 1_000;
const worker = 4;

/** The old pod is on `node`, and its successor on the first member. */
function stage({
  node = 2,
  service = {},
  annotations = {},
  hasSuccessor = true,
  ports = [{ containerPort: 80 }],
} = {}) {
  const scene = clusterWithWorkers({ workers: 1 });
  const lifecycle = { preStop: { sleep: { seconds: drainLimits.seconds } } };
  const containers = [{ name: 'web', image: 'shoal/app:1', ports, lifecycle }];
  const nodes = { old: node, ...(hasSuccessor && { new: 1 }) };
  for (const [name, number] of Object.entries(nodes))
    scene.create(`${core}/pods`, { metadata: { name, labels }, spec: { nodeName: `peer-${number}`, containers } });
  const spec = { selector: labels, ports: [{ port: 80 }], ...service };
  scene.create(`${core}/services`, { metadata: { name: 'web', annotations }, spec });
  scene.until('ready pods', () => scene.pods().filter(isReady).length === Object.keys(nodes).length, 30_000);
  scene.pass(1_000);
  const ip = scene.pods().find(({ metadata }) => metadata.name === 'old').status.podIP;
  const { machines } = scene.world;
  const isRunning = () => scene.world.checker.containers.live().some(({ container }) => container.pod.name === 'old');
  const routing = () =>
    machines.filter(({ traffic }) => traffic.routes().some(({ backends }) => backends.some((each) => each.ip === ip)));
  const remove = () => accepted(scene.call(scene.leader().number, 'DELETE', `${core}/pods/old`), 200);
  const untilStopped = () => scene.until('the old pod to stop', () => !isRunning(), 2 * fullMs);
  function drainMs() {
    remove();
    return untilStopped();
  }
  return { scene, ip, isRunning, routing, remove, untilStopped, drainMs };
}

for (const [role, node] of Object.entries({ member: 2, worker })) {
  test(`a pod on a ${role} stops as soon as no node routes to it`, () => {
    const { drainMs, routing } = stage({ node });
    assert.is(routing().length, 4);
    assert.ok(drainMs() < 1_000);
    assert.equal(routing(), []);
  });

  test(`a pod keeps serving until a stalled ${role} has dropped it`, () => {
    const { scene, remove, isRunning, routing, untilStopped } = stage({ node: 1 });
    const stalled = node === worker ? worker : [2, 3].find((number) => number !== scene.leader().number);
    scene.strike({ kind: 'pause', peer: stalled, forMs: 2_000 });
    remove();
    scene.pass(1_800);
    assert.ok(isRunning() && routing().some(({ number }) => number === stalled));
    assert.ok(untilStopped() < 1_500);
    assert.equal(routing(), []);
  });
}

test('an open connection keeps the pod until it closes', () => {
  const { scene, ip, remove, isRunning, untilStopped } = stage();
  const connection = scene.world.machine(worker).podNetwork.connect(ip);
  remove();
  scene.pass(3_000);
  assert.ok(isRunning());
  connection.close();
  assert.ok(untilStopped() < 700);
});

test('neither an open connection nor a silent node keeps the pod for longer than the drain', () => {
  const busy = stage();
  busy.scene.world.machine(1).podNetwork.connect(busy.ip);
  const waiting = stage();
  waiting.scene.strike({ kind: 'pause', peer: worker, forMs: 60_000 });
  for (const ms of [busy.drainMs(), waiting.drainMs()]) assert.ok(Math.abs(ms - fullMs) < 700, `${ms} ms`);
});

test('a node that has been given up holds no drain', () => {
  const { scene, drainMs } = stage();
  scene.strike({ kind: 'power', peers: [worker], forMs: 600_000 });
  scene.pass(60_000);
  assert.ok(drainMs() < 1_000);
});

const fullDrains = {
  'is the only endpoint': { hasSuccessor: false },
  'is behind a headless Service': { service: { clusterIP: 'None' } },
  'is picked by Traefik for an Ingress': { annotations: { 'traefik.ingress.kubernetes.io/service.nativeLB': 'false' } },
  'is picked by Traefik for an HTTPRoute': { annotations: { 'traefik.io/service.nativelb': 'false' } },
  'has a host port': { ports: [{ containerPort: 80, hostPort: 8080 }] },
};
for (const [reason, options] of Object.entries(fullDrains))
  test(`a pod that ${reason} has the full drain`, () => assert.ok(stage(options).drainMs() > fullMs - 200));

test('pods have the full drain in a cluster with another ingress controller', () => {
  const { scene, drainMs } = stage();
  const other = { metadata: { name: 'nginx' }, spec: { controller: 'k8s.io/ingress-nginx' } };
  scene.create('/apis/networking.k8s.io/v1/ingressclasses', other);
  assert.ok(drainMs() > fullMs - 200);
});

test.run();
