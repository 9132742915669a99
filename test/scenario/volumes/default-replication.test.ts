// Which class a claim gets that names none, and claims that several pods share.

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { list } from '../../../cluster/state/query.ts';
import { volumesPath } from '../../../cluster/state/volumes/volume-listing.ts';
import { accepted, deploymentsPath, isReady } from '../world.ts';
import { claims, cluster, sets, workload } from './replicated.ts';

const gibibyte = 2 ** 30;
const classes = '/apis/storage.k8s.io/v1/storageclasses';
const pods = '/api/v1/namespaces/default/pods';
const operator = { apiVersion: 'postgresql.cnpg.io/v1', kind: 'Cluster', name: 'pg', uid: 'pg-uid', controller: true };

const classless = (storage = '1Gi', more = {}) => ({
  accessModes: ['ReadWriteOnce'],
  resources: { requests: { storage } },
  ...more,
});
const mounting = (claimName) => [{ name: 'data', persistentVolumeClaim: { claimName } }];
const create = (scene, path, object) => accepted(scene.call(1, 'POST', path, object), 201);
const claimNamed = (scene, name) => scene.call(1, 'GET', `${claims}/${name}`).object;

function workloadNamed(app, volumes, node = 2) {
  const { template } = workload(node, volumes);
  return { selector: { matchLabels: { app } }, template: { ...template, metadata: { labels: { app } } } };
}

/** A claim and its Deployment, as a chart makes them. */
function install(scene, name, spec = classless(), { metadata = {}, replicas = 1 } = {}) {
  create(scene, claims, { metadata: { name, ...metadata }, spec });
  create(scene, deploymentsPath, { metadata: { name }, spec: { ...workloadNamed(name, mounting(name)), replicas } });
}

function statefulSet(scene, name, replicas, metadata = {}) {
  const volumeClaimTemplates = [{ metadata: { name: 'data' }, spec: classless() }];
  create(scene, sets, {
    metadata: { name, ...metadata },
    spec: { ...workloadNamed(name), replicas, volumeClaimTemplates },
  });
}

/** Waits for that many ready pods. Returns each claim's class, and what kept it local. */
function outcome(scene, count) {
  scene.until(`${count} ready pods`, () => scene.pods().filter(isReady).length === count, 20_000);
  const entries = list(scene.state(), 'core/persistentvolumeclaims').map(({ metadata, spec }) => [
    metadata.name,
    [spec.storageClassName, metadata.annotations?.['shoal.dev/replication']].filter(Boolean).join(' '),
  ]);
  return Object.fromEntries(entries);
}

function notReplicated(scene) {
  const found = () => scene.events().match(/^NotReplicated: .*/m)?.[0];
  scene.until('the event', () => found() !== undefined, 10_000);
  return found();
}

function expectFailover(scene, count) {
  scene.healthy();
  const [lost, ...others] = new Set(scene.pods().map(({ spec }) => spec.nodeName));
  assert.equal(others, []);
  scene.strike({ kind: 'power', peers: [Number(lost.at(-1))], forMs: 600_000 });
  const elsewhere = () => scene.pods().filter((pod) => isReady(pod) && pod.spec.nodeName !== lost);
  scene.until('the pods on another node', () => elsewhere().length === count, 25_000);
  assert.is(new Set(elsewhere().map(({ spec }) => spec.nodeName)).size, 1);
}

test('a lone claim is replicated, may grow, and outlasts its node', () => {
  const scene = cluster();
  statefulSet(scene, 'db', 1);
  assert.equal(outcome(scene, 1), { 'data-db-0': 'replicated' });
  assert.is(claimNamed(scene, 'data-db-0').metadata.annotations['shoal.dev/auto-grow'], 'true');
  expectFailover(scene, 1);
});

test('claims of replicas and of operators stay local, as do ephemeral ones and those that ask to', () => {
  const scene = cluster();
  const { spec } = workload(2).template;
  const names = { plural: 'clusters', kind: 'Cluster' };
  const schema = { openAPIV3Schema: { type: 'object' } };
  create(scene, '/apis/apiextensions.k8s.io/v1/customresourcedefinitions', {
    metadata: { name: 'clusters.postgresql.cnpg.io' },
    spec: {
      group: 'postgresql.cnpg.io',
      scope: 'Namespaced',
      names,
      versions: [{ name: 'v1', served: true, storage: true, schema }],
    },
  });
  scene.pass(1_000);
  const owner = scene.call(1, 'POST', '/apis/postgresql.cnpg.io/v1/namespaces/default/clusters', {
    apiVersion: operator.apiVersion,
    kind: operator.kind,
    metadata: { name: operator.name },
  });
  const ownerReferences = [{ ...operator, uid: owner.object.metadata.uid }];
  statefulSet(scene, 'pair', 2);
  statefulSet(scene, 'operated', 1, { ownerReferences });
  install(scene, 'owned', classless(), { metadata: { ownerReferences } });
  create(scene, claims, { metadata: { name: 'of-its-pod' }, spec: classless() });
  create(scene, pods, {
    metadata: { name: 'broker', ownerReferences },
    spec: { ...spec, volumes: mounting('of-its-pod') },
  });
  const volumes = [{ name: 'data', ephemeral: { volumeClaimTemplate: { spec: classless() } } }];
  create(scene, pods, { metadata: { name: 'scratch' }, spec: { ...spec, volumes } });
  install(scene, 'named', classless('1Gi', { storageClassName: 'local' }));
  install(scene, 'single', classless(), { metadata: { annotations: { 'shoal.dev/single-copy': 'true' } } });
  const found = outcome(scene, 8);
  assert.equal(Object.values(found), Array(8).fill('local'), JSON.stringify(found));
});

test('claims that come at once share the room, and the status says which had none', () => {
  const scene = cluster();
  for (const { engine } of scene.world.machines) engine.diskBytes = 19 * gibibyte;
  for (const name of ['a', 'b', 'c']) install(scene, name, classless('8Gi'));
  const found = outcome(scene, 3);
  assert.equal(Object.values(found).sort(), ['local no-room', 'replicated', 'replicated']);
  assert.is(
    notReplicated(scene).replace(/peer-\d/, 'NODE'),
    'NotReplicated: The claim stays local: that takes 8 GiB and some room to spare on each of 3 nodes, and NODE has 3 GiB left',
  );
  const { problems } = scene.call(1, 'GET', '/shoal/v1/status').object;
  assert.match(JSON.stringify(problems), /has its only copy on peer-\d, because the disks had no room for its copies/);
  assert.equal(scene.files(), [2, 2, 2]);
});

test("a claim stays local if too few nodes can hold copies, or its pod's node can't mount it", () => {
  for (const peers of [3, 4]) {
    const scene = cluster({ peers });
    scene.world.machine(2).engine.isInstalled = false;
    install(scene, 'data');
    assert.equal(outcome(scene, 1), { data: 'local no-nodes' });
    assert.match(notReplicated(scene), 'peer-2: qemu-storage-daemon is not installed');
  }
});

test('with fewer than three voters a claim is local, and no node is asked', () => {
  for (const options of [{ peers: 2 }, { peers: 3, workers: 2 }]) {
    const scene = cluster(options);
    install(scene, 'data');
    assert.equal(outcome(scene, 1), { data: 'local' });
    assert.equal(scene.call(1, 'GET', volumesPath).object.nodes, []);
  }
});

test("a liveness probe doesn't interrupt the first start on a volume that was replicated by default", () => {
  const scene = cluster();
  for (const [name, storageClassName] of [['chart'], ['chosen', 'local']]) {
    create(scene, claims, { metadata: { name }, spec: classless('1Gi', { storageClassName }) });
    const spec = workloadNamed(name, mounting(name));
    const env = Object.entries({ SIM_SERVES_AFTER_MS: '8000', SIM_HANGS_AFTER_MS: '15000' });
    Object.assign(spec.template.spec.containers[0], {
      env: env.map(([key, value]) => ({ name: key, value })),
      livenessProbe: { httpGet: { port: 80 }, periodSeconds: 1, failureThreshold: 2 },
    });
    create(scene, deploymentsPath, { metadata: { name }, spec });
  }
  const restartsOf = (app) =>
    scene.pods().find(({ metadata }) => metadata.labels.app === app).status.containerStatuses[0].restartCount;
  outcome(scene, 2);
  scene.pass(10_000);
  assert.equal([restartsOf('chart'), restartsOf('chosen') > 0], [0, true]);
  scene.until('a restart once it has passed and then hangs', () => restartsOf('chart') === 1, 20_000);
});

test('two servers and a witness are enough', () => {
  const scene = cluster({ plan: { witnessPeer: 3 } });
  install(scene, 'data');
  assert.equal(outcome(scene, 1), { data: 'replicated' });
  expectFailover(scene, 1);
});

test('a quota on the class keeps a claim local', () => {
  const scene = cluster();
  const hard = { 'replicated.storageclass.storage.k8s.io/requests.storage': '1Gi' };
  create(scene, '/api/v1/namespaces/default/resourcequotas', { metadata: { name: 'few' }, spec: { hard } });
  scene.pass(1_000);
  for (const name of ['a', 'b']) install(scene, name);
  assert.equal(Object.values(outcome(scene, 2)).sort(), ['local no-quota', 'replicated']);
});

test("an owner's default class and an owner's volume are left alone", () => {
  const scene = cluster();
  const spec = {
    storageClassName: 'local',
    accessModes: ['ReadWriteOnce'],
    capacity: { storage: '1Gi' },
    hostPath: { path: '/srv' },
  };
  create(scene, '/api/v1/persistentvolumes', { metadata: { name: 'mine' }, spec });
  install(scene, 'given');
  scene.pass(2_000);
  const annotations = { 'storageclass.kubernetes.io/is-default-class': 'true' };
  const own = { provisioner: 'local.shoal.dev', volumeBindingMode: 'WaitForFirstConsumer' };
  create(scene, classes, { metadata: { name: 'plain', annotations }, ...own });
  install(scene, 'data');
  assert.equal(outcome(scene, 2), { data: 'plain', given: 'local' });
  assert.is(claimNamed(scene, 'given').spec.volumeName, 'mine');
});

test('a manifest without a class applies again, and gets its deleted volume back', () => {
  const scene = cluster();
  install(scene, 'data');
  assert.equal(outcome(scene, 1), { data: 'replicated' });
  scene.writes();
  accepted(scene.call(1, 'PATCH', `${claims}/data`, { metadata: { labels: { chart: '2' } }, spec: classless() }), 200);
  const { volumeName } = claimNamed(scene, 'data').spec;
  accepted(scene.call(1, 'DELETE', `${deploymentsPath}/data`), 200);
  accepted(scene.call(1, 'DELETE', `${claims}/data`), 200);
  scene.until('its deletion', () => list(scene.state(), 'core/persistentvolumes').length === 0, 30_000);
  install(scene, 'data', classless('1Gi', { volumeName }));
  assert.equal(outcome(scene, 1), { data: 'replicated' });
  assert.is(claimNamed(scene, 'data').spec.volumeName, volumeName);
});

test('the pods of a ReadWriteMany claim share a node, and fail over together', () => {
  const scene = cluster();
  install(scene, 'uploads', classless('1Gi', { accessModes: ['ReadWriteMany'] }), { replicas: 3 });
  assert.equal(outcome(scene, 3), { uploads: 'replicated' });
  expectFailover(scene, 3);
});

test.run();
