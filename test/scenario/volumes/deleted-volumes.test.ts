// The data of deleted claims: it comes back, on members and workers, and it gives way when its room is needed.

import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { get, list } from '../../../cluster/state/query.ts';
import { deletedVolumeNamed } from '../../../cluster/state/volumes/deleted-volumes.ts';
import { assertEnded, terminalOf } from '../typed-commands.ts';
import { accepted, isReady } from '../world.ts';
import { claims, claimSpec, cluster, database, sets, workload } from './replicated.ts';

const gibibyte = 2 ** 30;
const quarterGibibyte = 'x'.repeat(gibibyte / 4);
const namespaces = '/api/v1/namespaces';
const root = mkdtempSync(join(tmpdir(), 'shoal-deleted-'));
process.once('exit', () => rmSync(root, { recursive: true }));

/** The nodes' disks have 10 GiB, so they erase deleted data when less than 2 GiB is free. */
function withSmallDisks(scene) {
  for (const { engine, storage } of scene.world.machines) {
    engine.diskBytes = 10 * gibibyte;
    engine.otherBytes = () => [...storage.files.values()].reduce((sum, text) => sum + (text?.length ?? 0), 0);
  }
  const dir = mkdtempSync(join(root, 'scene-'));
  const deleted = () => scene.call(1, 'GET', '/shoal/v1/volumes').object.deleted;
  return {
    ...scene,
    ...terminalOf(scene.world, dir),
    deleted,
    deletedNames: () => deleted().map(({ claim }) => claim.metadata.name),
    awaitDeleted: (count) =>
      scene.until(
        `${count} deleted volumes`,
        () => (scene.pass(500), deleted().filter(({ bytes }) => bytes !== null).length === count),
        30_000,
      ),
  };
}

/** Creates a local claim on that node, with so many quarters of a GiB in it. */
function localClaim(scene, target, node, quarters = 1, annotations = {}) {
  const [namespace, name] = target.split('/');
  const home = `${namespaces}/${namespace}`;
  scene.call(1, 'POST', namespaces, { metadata: { name: namespace } });
  scene.pass(500);
  const metadata = { name, annotations, labels: { chart: 'db' } };
  accepted(scene.call(1, 'POST', `${home}/persistentvolumeclaims`, { metadata, spec: claimSpec('local') }), 201);
  const { spec } = workload(node, [{ name: 'data', persistentVolumeClaim: { claimName: name } }]).template;
  accepted(scene.call(1, 'POST', `${home}/pods`, { metadata: { name }, spec }), 201);
  scene.until('the pod', () => isReady(get(scene.state(), `core/pods/${target}`)), 30_000);
  const claim = () => get(scene.state(), `core/persistentvolumeclaims/${target}`);
  const volume = claim().spec.volumeName;
  const { files } = scene.world.machine(node).storage;
  let written = 0;
  const grow = () => files.set(`/volumes/${volume}/${written++}`, quarterGibibyte);
  while (written < quarters) grow();
  return {
    volume,
    claim,
    grow,
    hasData: () => files.has(`/volumes/${volume}/0`),
    remove() {
      for (const kind of ['pods', 'persistentvolumeclaims'])
        accepted(scene.call(1, 'DELETE', `${home}/${kind}/${name}`), 200);
      scene.until('no volume', () => get(scene.state(), `core/persistentvolumes//${volume}`) === null, 30_000);
    },
  };
}

test("a worker's data comes back after its namespace has gone, and after a power cut", async () => {
  const scene = withSmallDisks(cluster({ peers: 2, workers: 1, plan: { setup: { authority: 'fresh' } } }));
  const data = localClaim(scene, 'shop/data', 2);
  accepted(scene.call(1, 'DELETE', `${namespaces}/shop`), 200);
  scene.until('no namespace', () => get(scene.state(), 'core/namespaces//shop') === null, 60_000);
  scene.awaitDeleted(1);
  assert.equal(list(scene.state(), 'core/persistentvolumes'), []);
  scene.strike({ kind: 'power', peers: [2], forMs: 5_000 });
  scene.pass(20_000);
  assertEnded(await scene.shoal('volume'), 0, /shop\/data +256Mi +2026-01-01T\S+ +2026-01-08T\S+ +peer-2 +pvc-/);
  assertEnded(await scene.shoal('volume salvage shop/data'), 0, 'Created the namespace shop.', 'shop/data is back.');
  assert.equal([data.claim().spec.volumeName, data.claim().metadata.labels], [data.volume, { chart: 'db' }]);
  assert.ok(data.hasData());
  assert.equal(scene.deleted(), []);

  accepted(scene.call(1, 'DELETE', `${namespaces}/shop/persistentvolumeclaims/data`), 200);
  scene.awaitDeleted(1);
  assertEnded(await scene.shoal('volume prune shop/data --yes'), 0, 'Erased the data of shop/data.');
  assert.not(data.hasData());
});

test('a later namespace of the same name gets the data only from an administrator', async () => {
  const scene = withSmallDisks(cluster({ peers: 1 }));
  const data = localClaim(scene, 'shop/data', 1);
  accepted(scene.call(1, 'DELETE', `${namespaces}/shop`), 200);
  scene.until('no namespace', () => get(scene.state(), 'core/namespaces//shop') === null, 60_000);
  accepted(scene.call(1, 'POST', namespaces, { metadata: { name: 'shop' } }), 201);
  const claim = { metadata: { name: 'data' }, spec: { ...claimSpec('local'), volumeName: data.volume } };
  accepted(scene.call(1, 'POST', `${namespaces}/shop/persistentvolumeclaims`, claim), 201);
  scene.pass(20_000);
  assert.is(data.claim().status.phase, 'Pending');
  assert.equal(scene.call(1, 'GET', '/shoal/v1/kept-volumes/shop').object.items, []);
  assertEnded(await scene.shoal('volume salvage shop/data'), 1, /--yes/);
  assertEnded(await scene.shoal('volume salvage shop/data --yes'), 0, 'shop/data is back.');
});

test('data comes back beside a newer claim, and also if the finalizer was removed by hand', async () => {
  const scene = withSmallDisks(cluster({ peers: 1 }));
  const old = localClaim(scene, 'default/data', 1);
  accepted(scene.call(1, 'DELETE', `${claims}/data`), 200);
  scene.pass(500);
  accepted(scene.call(1, 'PATCH', `${claims}/data`, { metadata: { finalizers: null } }), 200);
  accepted(scene.call(1, 'DELETE', `${namespaces}/default/pods/data`), 200);
  scene.pass(5_000);
  localClaim(scene, 'default/data', 1);
  const { code, output } = await scene.shoal('volume salvage data');
  assert.is(code, 1);
  assertEnded(await scene.shoal(/`shoal (.*)`/.exec(output)[1]), 0, 'default/data-old is back.');
  assert.is(get(scene.state(), 'core/persistentvolumeclaims/default/data-old').spec.volumeName, old.volume);
});

test("an ephemeral claim's data goes at once", () => {
  const scene = withSmallDisks(cluster({ peers: 1 }));
  const { spec } = workload(1, [
    { name: 'data', ephemeral: { volumeClaimTemplate: { spec: claimSpec('local') } } },
  ]).template;
  accepted(scene.call(1, 'POST', `${namespaces}/default/pods`, { metadata: { name: 'job' }, spec }), 201);
  scene.until('the pod', () => scene.pods().some(isReady), 30_000);
  accepted(scene.call(1, 'DELETE', `${namespaces}/default/pods/job`), 200);
  scene.pass(10_000);
  assert.equal(scene.deleted(), []);
  assert.not([...scene.world.machine(1).storage.files.keys()].some((path) => path.startsWith('/volumes/')));
});

test('a volume stays if it gets the policy Retain while its claim is being deleted', () => {
  const scene = withSmallDisks(cluster({ peers: 1 }));
  const data = localClaim(scene, 'default/data', 1);
  accepted(scene.call(1, 'DELETE', `${claims}/data`), 200);
  scene.pass(1_000);
  const retain = { spec: { persistentVolumeReclaimPolicy: 'Retain' } };
  accepted(scene.call(1, 'PATCH', `/api/v1/persistentvolumes/${data.volume}`, retain), 200);
  accepted(scene.call(1, 'DELETE', `${namespaces}/default/pods/data`), 200);
  scene.pass(10_000);
  assert.is(get(scene.state(), `core/persistentvolumes//${data.volume}`)?.status.phase, 'Released');
});

test("the data of a StatefulSet's claim is kept if scaling down deletes it", () => {
  const scene = withSmallDisks(cluster({ peers: 1 }));
  const spec = {
    ...workload(1, []),
    volumeClaimTemplates: ['data', 'db-0-log'].map((name) => ({ metadata: { name }, spec: claimSpec('local') })),
    persistentVolumeClaimRetentionPolicy: { whenScaled: 'Delete' },
  };
  spec.template.spec.containers[0].volumeMounts.push({ name: 'db-0-log', mountPath: '/log' });
  accepted(scene.call(1, 'POST', sets, { metadata: { name: 'db' }, spec }), 201);
  scene.until('the pod', () => scene.pods().some(isReady), 30_000);
  accepted(scene.call(1, 'PATCH', `${sets}/db`, { spec: { replicas: 0 } }), 200);
  scene.pass(15_000);
  assert.equal(list(scene.state(), 'core/persistentvolumeclaims'), []);
  assert.equal(scene.deletedNames().toSorted(), ['data-db-0', 'db-0-log-db-0']);
});

test('a name that several deleted volumes had erases none of them', async () => {
  const scene = withSmallDisks(cluster({ peers: 1 }));
  const [real, empty] = [1, 2].map(() => {
    const data = localClaim(scene, 'default/data', 1);
    data.remove();
    return data;
  });
  scene.awaitDeleted(2);
  assertEnded(await scene.shoal('volume prune default/data --yes'), 1, 'several times', real.volume, empty.volume);
  assertEnded(await scene.shoal(`volume prune ${empty.volume} --yes`), 0);
  assert.equal([real.hasData(), empty.hasData()], [true, false]);
});

test('a replicated claim can be erased the moment that it has gone', async () => {
  const scene = withSmallDisks(database());
  for (const path of [`${sets}/db`, `${claims}/data-db-0`]) accepted(scene.call(1, 'DELETE', path), 200);
  scene.until('no claim', () => list(scene.state(), 'core/persistentvolumeclaims').length === 0, 60_000);
  assertEnded(await scene.shoal('volume prune default/data-db-0 --yes'), 0, 'Erased the data of default/data-db-0.');
  assert.equal(scene.files(), [0, 0, 0]);
});

test('a filling disk erases no more than it needs, in order, and without a quorum', () => {
  const scene = withSmallDisks(cluster());
  const [small, old, young, cache] = [
    localClaim(scene, 'a/small', 1, 5),
    localClaim(scene, 'b/old', 1, 4),
    localClaim(scene, 'b/young', 1, 4),
    localClaim(scene, 'a/cache', 1, 2, { 'shoal.dev/backup': 'false' }),
  ].map((each) => (each.remove(), each));
  const writer = localClaim(scene, 'c/live', 1, 17);
  scene.awaitDeleted(4);
  scene.strike({ kind: 'power', peers: [2, 3], forMs: 60_000 });
  const left = [];
  for (let quarter = 0; quarter < 12; quarter++) {
    writer.grow();
    scene.pass(3_000);
    left.push([cache, old, small, young].filter(({ hasData }) => hasData()).length);
  }
  assert.equal(left, [3, 3, 2, 2, 2, 2, 1, 1, 1, 1, 1, 0]);
  assert.is(get(scene.state(), 'core/nodes//peer-1').metadata.annotations['shoal.dev/short-of-room'], undefined);
  scene.pass(60_000);
  assert.equal(scene.deleted(), []);
  for (let quarter = 0; quarter < 4; quarter++) writer.grow();
  scene.pass(35_000);
  assert.equal(scene.call(1, 'GET', '/shoal/v1/kept-volumes/c').object.fates, {
    live: { is: 'no-room', nodes: ['peer-1'] },
  });
});

test('a peer that restarts without a quorum erases deleted data, but none that has been asked for since', () => {
  const scene = withSmallDisks(cluster());
  const [asked, old] = ['a/asked', 'a/old'].map((claim) => localClaim(scene, claim, 1, 4));
  for (const each of [asked, old]) each.remove();
  scene.awaitDeleted(2);
  scene.pass(10_000);
  const claim = { metadata: { name: 'asked' }, spec: { ...claimSpec('local'), volumeName: asked.volume } };
  accepted(scene.call(1, 'POST', `${namespaces}/a/persistentvolumeclaims`, claim), 201);
  scene.until('the claim', () => asked.claim().status.phase === 'Bound', 10_000);
  scene.strike({ kind: 'power', peers: [2, 3], forMs: 120_000 });
  scene.strike({ kind: 'power', peers: [1], forMs: 1_000 });
  scene.pass(30_000);
  const stored = scene.world.machine(1).life.peer.state();
  assert.is(deletedVolumeNamed(stored, asked.volume)?.phase, 'kept', 'the stored state lags');
  const { files } = scene.world.machine(1).storage;
  for (let quarter = 0; quarter < 30; quarter++) files.set(`/host/${quarter}`, quarterGibibyte);
  scene.pass(10_000);
  assert.equal([asked.hasData(), old.hasData()], [true, false]);
  scene.pass(120_000);
  assert.equal([asked.hasData(), scene.deleted()], [true, []]);
});

test("an event names erased data's claim only within that claim's namespace", () => {
  const scene = withSmallDisks(cluster({ peers: 1 }));
  localClaim(scene, 'present/orders', 1, 2).remove();
  const { volume } = localClaim(scene, 'gone/patients', 1, 2);
  accepted(scene.call(1, 'DELETE', `${namespaces}/gone`), 200);
  scene.until('no namespace', () => get(scene.state(), 'core/namespaces//gone') === null, 60_000);
  scene.awaitDeleted(2);
  const { files } = scene.world.machine(1).storage;
  for (let quarter = 0; quarter < 33; quarter++) files.set(`/host/${quarter}`, quarterGibibyte);
  scene.pass(10_000);
  const erasuresIn = (namespace) =>
    list(scene.state(), 'core/events', namespace).filter(({ reason }) => reason === 'DeletedDataErased');
  assert.is(erasuresIn('present')[0].involvedObject.name, 'orders');
  assert.match(JSON.stringify(erasuresIn('default')), volume);
  assert.not.match(JSON.stringify(erasuresIn('default')), /gone|patients|present|orders/);
});

test('a file system that shows freed room late loses no more than one that shows it at once', () => {
  const scene = withSmallDisks(cluster({ peers: 1 }));
  const all = ['old', 'middle', 'young'].map((name) => localClaim(scene, `a/${name}`, 1, 2));
  for (const each of all) each.remove();
  scene.awaitDeleted(3);
  const { engine } = scene.world.machine(1);
  const afterCommit = engine.otherBytes;
  const present = afterCommit();
  const othersBytes = 8.1 * gibibyte - present;
  engine.otherBytes = () => othersBytes + present;
  scene.pass(30_000);
  engine.otherBytes = () => othersBytes + afterCommit();
  scene.pass(30_000);
  assert.equal(scene.deletedNames(), ['middle', 'young']);
});

function deleteDatabase(scene) {
  for (const path of [`${sets}/db`, `${claims}/data-db-0`]) accepted(scene.call(1, 'DELETE', path), 200);
  scene.awaitDeleted(1);
}

test('a replicated volume comes back with every synced write, although one node has erased its copy', async () => {
  const scene = withSmallDisks(database());
  deleteDatabase(scene);
  assert.equal(scene.call(1, 'GET', '/shoal/v1/volumes').object.leftovers, []);
  const { files } = scene.world.machine(2).storage;
  for (let quarter = 0; quarter < 30; quarter++) files.set(`/host/${quarter}`, quarterGibibyte);
  scene.pass(5_000);
  assert.equal(scene.files(), [1, 0, 1]);
  assert.equal(scene.deleted()[0].nodes.toSorted(), ['peer-1', 'peer-3']);
  assertEnded(await scene.shoal('volume salvage data-db-0'), 0, 'default/data-db-0 is back.');
  const volumes = [{ name: 'data', persistentVolumeClaim: { claimName: 'data-db-0' } }];
  accepted(scene.call(1, 'POST', sets, { metadata: { name: 'db' }, spec: workload(1, volumes) }), 201);
  scene.writes();
  scene.healthy(120_000);
});

test('a new replicated claim gets the room of a deleted one', () => {
  const scene = withSmallDisks(database());
  deleteDatabase(scene);
  const spec = { ...claimSpec(), resources: { requests: { storage: '9500Mi' } } };
  accepted(scene.call(1, 'POST', claims, { metadata: { name: 'large' }, spec }), 201);
  const volumes = [{ name: 'data', persistentVolumeClaim: { claimName: 'large' } }];
  accepted(scene.call(1, 'POST', sets, { metadata: { name: 'db' }, spec: workload(1, volumes) }), 201);
  scene.until('the pod', () => scene.pods().some(isReady), 30_000);
  scene.pass(5_000);
  assert.equal(scene.deleted(), []);
  assert.equal(scene.files(), [1, 1, 1]);
  assert.not.match(scene.events(), /no space|ProvisioningFailed/);
});

test.run();
