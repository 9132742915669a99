// Pods that behave as containers do under Docker Compose.

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { accepted, calmPlan, createScene, deploymentsPath, isReady } from '../world.ts';

const podsPath = '/api/v1/namespaces/default/pods',
  appPath = `${deploymentsPath}/app`;

const templateOf = (annotations, env = {}, more = {}) => ({
  metadata: { labels: { app: 'app' }, annotations },
  spec: {
    containers: [
      { name: 'app', image: 'shoal/app:1', env: Object.entries(env).map(([name, value]) => ({ name, value })) },
    ],
    ...more,
  },
});
const finishing = (env) => templateOf({ 'shoal.dev/finish-on-success': 'true' }, { SIM_TERM_CODE: '0', ...env });

function cluster(template, replicas = 1) {
  const scene = createScene(calmPlan(1, 3));
  scene.form();
  const spec = { replicas, selector: { matchLabels: { app: 'app' } }, template };
  accepted(scene.call(1, 'POST', deploymentsPath, { metadata: { name: 'app' }, spec }), 201);
  const ready = () => scene.pods().filter(isReady);
  scene.until('the pods are ready', () => ready().length === replicas, 60_000);
  const host = scene.world.machines.find(({ name }) => name === ready()[0].spec.nodeName);
  const other = (host.number % 3) + 1;
  const patch = (change) => accepted(scene.call(other, 'PATCH', appPath, { spec: change }), 200);
  const runs = () => scene.pods().map(({ status }) => `${status.phase} ${status.containerStatuses?.[0].restartCount}`);
  return { scene, host, other, ready, patch, runs, app: () => scene.call(other, 'GET', appPath).object };
}

test('a service that exits with 0 stays finished, also without its pod, and runs again when it is scaled up', () => {
  const { scene, host, other, ready, patch, runs, app } = cluster(finishing({ SIM_EXIT_AFTER_MS: '15000' }));
  scene.pass(45_000);
  assert.equal(runs(), ['Succeeded 0']);
  assert.equal([app().spec.replicas, app().metadata.annotations['shoal.dev/stopped-replicas']], [0, '1']);
  scene.strike({ kind: 'power', peers: [host.number], forMs: 5_000 });
  scene.pass(30_000);
  assert.equal(runs(), ['Succeeded 0']);

  patch({ replicas: 1 });
  scene.until('it runs again', () => ready().length === 1, 10_000);
  scene.pass(30_000);
  assert.equal(runs(), ['Succeeded 0', 'Succeeded 0']);
  accepted(scene.call(other, 'DELETE', podsPath), 200);
  scene.pass(10_000);
  assert.equal(runs(), []);
});

test('a replica that has finished is not replaced while another runs', () => {
  const { scene, host, runs, app } = cluster(finishing(), 2);
  host.host.exit(host.host.inspect().containers[0].id, 0);
  scene.pass(30_000);
  assert.equal([runs().sort(), app().spec.replicas], [['Running 0', 'Succeeded 0'], 2]);
});

test('a new version that exits at once leaves the old one running', () => {
  const { scene, patch, runs, app } = cluster(finishing());
  patch({ minReadySeconds: 3, template: finishing({ SIM_EXIT_AFTER_MS: '100' }) });
  scene.pass(30_000);
  assert.equal([runs().sort(), app().spec.replicas], [['Running 0', 'Succeeded 0'], 1]);
});

const idOf = ({ host }) => host.inspect().containers[0].id;
const stops = {
  'a crash': ({ host }) => host.host.exit(idOf(host), 1),
  'a drain': ({ scene, other, ready }) => scene.call(other, 'DELETE', `${podsPath}/${ready()[0].metadata.name}`),
  'the loss of its node': ({ scene, host }) => scene.strike({ kind: 'power', peers: [host.number], forMs: 600_000 }),
  'a restart of the engine'({ scene, host }) {
    host.host.exit(idOf(host), 0);
    scene.pass(500);
    host.host.killSandbox(host.host.inspect().sandboxes[0].id);
  },
  'a reboot'({ scene, host }) {
    host.life.peer.shutDown({ ordinaryMs: 10_000, criticalMs: 1_000 });
    scene.until('the peer stops', () => host.life === null, 30_000);
    scene.world.crash(host.number, true);
    scene.strike({ kind: 'power', peers: [host.number], forMs: 2_000 });
  },
};
for (const [cause, stop] of Object.entries(stops)) {
  test(`a service that could finish starts again after ${cause}`, () => {
    const world = cluster(finishing()),
      { scene, ready, app } = world;
    const containerOf = () => ready()[0]?.status.containerStatuses[0].containerID,
      first = containerOf();
    stop(world);
    scene.until('it runs again', () => ![first, undefined].includes(containerOf()), 120_000);
    scene.pass(10_000);
    assert.equal([ready().length, app().spec.replicas], [1, 1]);
  });
}

test("a pod that inspects its image starts nothing, and a pod's devices need a hostPath volume", () => {
  const scene = createScene(calmPlan(1, 1));
  scene.form();
  const dev = { volumes: [{ name: 'dev', hostPath: { path: '/dev' } }] };
  const templates = {
    a: templateOf({ 'shoal.dev/inspect-image': 'true' }),
    b: templateOf({ 'shoal.dev/devices': '/dev/sda:/dev/sda:rw' }),
    c: templateOf({ 'shoal.dev/devices': '/dev/../etc:/dev/sda:rw' }, {}, dev),
  };
  for (const [name, { metadata, spec }] of Object.entries(templates))
    accepted(scene.call(1, 'POST', podsPath, { metadata: { ...metadata, name }, spec }), 201);
  scene.pass(10_000);
  const [inspected, ...refused] = scene.pods().map(({ status }) => status.containerStatuses[0].state.waiting);
  assert.equal([inspected.reason, JSON.parse(inspected.message).config.volumes], ['ImageInspected', []]);
  assert.equal(
    refused.map(({ message }) => message),
    ['shoal.dev/devices needs a hostPath volume of /dev', 'shoal.dev/devices must list /dev/SOURCE:TARGET:PERMISSIONS'],
  );
  assert.equal(scene.world.machine(1).host.inspect().containers, []);
  accepted(scene.call(1, 'DELETE', podsPath), 200);
  scene.until('the pods are gone', () => scene.pods().length === 0, 10_000);
});

test("a bare name resolves for a pod that expects Docker's resolver, and a local port falls back to other nodes", () => {
  const { scene, host, other, ready } = cluster(templateOf({ 'shoal.dev/docker-resolver': 'true' }));
  const spec = { type: 'NodePort', externalTrafficPolicy: 'Local', selector: { app: 'app' }, ports: [{ port: 80 }] };
  const create = (metadata) => scene.call(1, 'POST', '/api/v1/namespaces/default/services', { metadata, spec }).object;
  const { clusterIP } = create({ name: 'web', annotations: { 'shoal.dev/local-fallback': 'true' } }).spec;
  create({ name: 'strict' });
  const dotted = create({ name: 'xmpp-meet', annotations: { 'shoal.dev/dns-alias': 'xmpp.meet' } }).spec.clusterIP;
  scene.pass(5_000);
  function resolve(name, client) {
    let found;
    host.life.dns.query(
      { name, type: 'A' },
      ({ records }) => (found = records.map((each) => `${each.name} ${each.data}`)),
      client,
    );
    return found;
  }
  const { podIP } = ready()[0].status;
  assert.equal([resolve('web', podIP), resolve('absent', podIP), resolve('web')], [[`web ${clusterIP}`], [], []]);
  assert.equal([resolve('xmpp.meet', podIP), resolve('xmpp.meet')], [[`xmpp.meet ${dotted}`], []]);
  const isLocal = (peer, name) =>
    scene.world
      .machine(peer)
      .traffic.routes()
      .find((route) => route.name === `default/${name}:80`).local?.external === true;
  assert.equal([isLocal(host.number, 'web'), isLocal(other, 'web'), isLocal(other, 'strict')], [true, false, true]);
});

test('even without minReadySeconds, a new pod that keeps crashing in its postStart sleep never replaces the old pod', () => {
  const { scene, ready, patch } = cluster(finishing());
  const [{ metadata }] = ready();
  const template = finishing({ SIM_EXIT_AFTER_MS: '4000', SIM_EXIT_CODE: '1' });
  template.spec.containers[0].lifecycle = { postStart: { sleep: { seconds: 5 } } };
  patch({ template });
  scene.until(
    'it has crashed three times',
    () => scene.pods().some(({ status }) => status.containerStatuses?.[0].restartCount >= 3),
    120_000,
  );
  assert.equal(
    ready().map((pod) => pod.metadata.uid),
    [metadata.uid],
  );
});

test('the preStop sleep is skipped only for a pod of `shoal deploy` that listens on no port', () => {
  const scene = createScene(calmPlan(1, 1));
  scene.form();
  const deployed = { 'app.kubernetes.io/managed-by': 'shoal-deploy', 'app.kubernetes.io/name': 'app' };
  // Behind a headless Service, no drain ends early just because the nodes' rules have dropped the pod.
  const headless = { metadata: { name: 'app' }, spec: { clusterIP: 'None', selector: deployed } };
  accepted(scene.call(1, 'POST', '/api/v1/namespaces/default/services', headless), 201);
  const silent = { SIM_SERVES_AFTER_MS: '9000000' };
  for (const [name, labels, env] of [
    ['worker', deployed, silent],
    ['server', deployed, {}],
    ['other', {}, silent],
  ]) {
    const { spec } = templateOf({}, env);
    spec.containers[0].lifecycle = { preStop: { sleep: { seconds: 20 } } };
    accepted(scene.call(1, 'POST', podsPath, { metadata: { name, labels }, spec }), 201);
  }
  scene.until('the pods are ready', () => scene.pods().filter(isReady).length === 3, 60_000);
  accepted(scene.call(1, 'DELETE', podsPath), 200);
  scene.pass(10_000);
  assert.equal(
    scene
      .pods()
      .map(({ metadata }) => metadata.name)
      .sort(),
    ['other', 'server'],
  );
});

test.run();
