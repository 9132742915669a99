// The leader's side of deleted volumes: which are kept, for how long, and how many.

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { deletedVolumeLimits } from '../../../../../cluster/limits/deleted-volumes.ts';
import { keepingOf } from '../../../../../cluster/objects/kinds/kept-volumes.ts';
import { awaitsDataDeletion, selectedNodeAnnotation } from '../../../../../cluster/objects/kinds/storage.ts';
import { firstToErase } from '../../../../../cluster/objects/records/volumes/deleted-volume.ts';
import { thisRelease } from '../../../../../cluster/release.ts';
import { contentsOf, createState, stateOf } from '../../../../../cluster/state/state.ts';
import { deletedVolumeNamed } from '../../../../../cluster/state/volumes/deleted-volumes.ts';
import { claimSpec, createCluster as createAnyCluster } from './workload-world.ts';

const createCluster = (nodes) =>
  createAnyCluster(nodes, stateOf({ ...contentsOf(createState()), level: thisRelease.maxLevel }));
const hourMs = 3_600_000;
const claim = (name, spec, annotations) => ({
  apiVersion: 'v1',
  kind: 'PersistentVolumeClaim',
  metadata: { name, annotations: { [selectedNodeAnnotation]: 'peer-1', ...annotations } },
  spec: { ...claimSpec(), ...spec },
});

function usedClaim(cluster, annotations) {
  cluster.create(claim('data', {}, annotations));
  const { volumeName } = cluster.get('pvc', 'data').spec;
  cluster.patch('pv', volumeName, { metadata: { annotations: { 'shoal.dev/data': 'created' } } });
  return volumeName;
}

function deleteClaim(cluster, annotations) {
  const name = usedClaim(cluster, annotations);
  cluster.remove('pvc', 'data');
  return name;
}

const phaseOf = (cluster, name) => deletedVolumeNamed(cluster.world.state, name)?.phase;

test('a deleted volume goes at once, and its data after seven days', () => {
  const cluster = createCluster(1);
  const name = usedClaim(cluster);
  // The count goes on from that of an earlier leader.
  cluster.patch('pvc', 'data', { metadata: { finalizers: ['kubernetes.io/pvc-protection', 'example.com/hold'] } });
  cluster.remove('pvc', 'data');
  const kept = JSON.stringify({ ...keepingOf(cluster.get('pv', name)), hours: 7 * 24 - 2 });
  cluster.patch('pv', name, { metadata: { annotations: { 'shoal.dev/kept': kept } } });
  cluster.patch('pvc', 'data', { metadata: { finalizers: [] } });
  assert.is(cluster.get('pv', name), null);
  cluster.world.run(1.9 * hourMs);
  assert.is(phaseOf(cluster, name), 'kept');
  cluster.world.run(0.2 * hourMs);
  assert.is(phaseOf(cluster, name), 'erasing');
});

test('only a claim of the same name can ask for a deleted volume, and it waits for the node', () => {
  const cluster = createCluster(1);
  const volumeName = deleteClaim(cluster);
  cluster.create(claim('other', { volumeName }));
  assert.is(phaseOf(cluster, volumeName), 'kept');
  cluster.create(claim('data', { volumeName }));
  assert.is(phaseOf(cluster, volumeName), 'wanted');
  assert.is(cluster.get('pvc', 'data').status.phase, 'Pending');
  cluster.remove('pvc', 'data');
  assert.is(phaseOf(cluster, volumeName), 'kept');
});

test('a retained volume that is given the policy Delete is erased at once', () => {
  const cluster = createCluster(1);
  const name = usedClaim(cluster);
  cluster.patch('pv', name, { spec: { persistentVolumeReclaimPolicy: 'Retain' } });
  cluster.remove('pvc', 'data');
  cluster.patch('pv', name, { spec: { persistentVolumeReclaimPolicy: 'Delete' } });
  assert.ok(awaitsDataDeletion(cluster.get('pv', name)));
  assert.is(phaseOf(cluster, name), undefined);
});

test('a PersistentVolume that an administrator writes for the data ends its expiry', () => {
  const cluster = createCluster(1);
  const name = deleteClaim(cluster);
  const { spec } = deletedVolumeNamed(cluster.world.state, name).volume;
  cluster.create({ apiVersion: 'v1', kind: 'PersistentVolume', metadata: { name }, spec });
  assert.is(phaseOf(cluster, name), undefined);
});

test("one volume too many replaces a namespace's expendable one, and then its oldest", () => {
  const cluster = createCluster(1);
  const names = Array.from({ length: deletedVolumeLimits.perNamespaceMax + 2 }, (_, index) =>
    deleteClaim(cluster, index === 5 ? { 'shoal.dev/backup': 'false' } : {}),
  );
  assert.equal(
    names.filter((name) => phaseOf(cluster, name) === 'erasing'),
    [names[0], names[5]],
  );
  assert.match(cluster.events('DeletedDataErased')[0], 'Too many deleted volumes are kept');
  assert.not.match(cluster.events('DeletedDataErased').join(), 'default/data');
});

const asksToBeKept = { 'shoal.dev/keep-volume': 'true' };
const policyOf = (cluster, name) => cluster.get('pv', name)?.spec.persistentVolumeReclaimPolicy;

function foreignClaim(cluster, volumeName, labels) {
  const metadata = { name: volumeName, annotations: { 'pv.kubernetes.io/provisioned-by': 'csi.example.com' } };
  const csi = { driver: 'csi.example.com', volumeHandle: volumeName };
  const shared = { accessModes: ['ReadWriteOnce'], storageClassName: 'cloud' };
  const spec = { ...shared, csi, capacity: { storage: '10Gi' }, persistentVolumeReclaimPolicy: 'Delete' };
  cluster.create({ apiVersion: 'v1', kind: 'PersistentVolume', metadata, spec });
  const wanting = claim('data', { ...shared, volumeName });
  cluster.create({ ...wanting, metadata: { name: 'data', labels } });
  return () => cluster.create(wanting);
}

test("a project's CSI volume is retained for a day, and can come back", () => {
  const cluster = createCluster(1);
  const ofProject = { 'app.kubernetes.io/managed-by': 'shoal-deploy' };
  const claimAgain = foreignClaim(cluster, 'disk', ofProject);
  cluster.remove('pvc', 'data');
  assert.is(policyOf(cluster, 'disk'), 'Retain');
  claimAgain();
  assert.equal([cluster.get('pvc', 'data').status.phase, policyOf(cluster, 'disk')], ['Bound', 'Delete']);
  cluster.patch('pvc', 'data', { metadata: { labels: ofProject } });
  cluster.remove('pvc', 'data');
  foreignClaim(cluster, 'of-a-chart');
  cluster.remove('pvc', 'data');
  assert.is(policyOf(cluster, 'of-a-chart'), 'Delete');

  // The owner rescues this one while its claim is going.
  foreignClaim(cluster, 'rescued', ofProject);
  cluster.patch('pvc', 'data', { metadata: { finalizers: ['kubernetes.io/pvc-protection', 'example.com/hold'] } });
  cluster.remove('pvc', 'data');
  cluster.patch('pv', 'rescued', { spec: { persistentVolumeReclaimPolicy: 'Retain' } });
  cluster.patch('pvc', 'data', { metadata: { finalizers: [] } });
  cluster.world.run(23.9 * hourMs);
  assert.is(policyOf(cluster, 'disk'), 'Retain');
  cluster.world.run(0.2 * hourMs);
  assert.equal([policyOf(cluster, 'disk'), policyOf(cluster, 'rescued')], ['Delete', 'Retain']);
});

test('below feature level 12, kept volumes are bounded and expire', () => {
  const cluster = createAnyCluster(1, stateOf({ ...contentsOf(createState()), level: 11 }));
  const names = Array.from({ length: deletedVolumeLimits.perNamespaceMax + 1 }, () => {
    cluster.world.run(1_000);
    return deleteClaim(cluster, asksToBeKept);
  });
  const doomed = () => names.filter((name) => awaitsDataDeletion(cluster.get('pv', name)));
  assert.equal(doomed(), [names[0]]);
  const kept = JSON.stringify({ ...keepingOf(cluster.get('pv', names[7])), hours: 23 });
  cluster.patch('pv', names[7], { metadata: { annotations: { 'shoal.dev/kept': kept } } });
  cluster.world.run(1.1 * hourMs);
  assert.equal(doomed(), [names[0], names[7]]);
});

test('room is taken from expendable data first, and then from the oldest of the namespace that holds most', () => {
  let records = [
    ['small', 'a', 5],
    ['old', 'b', 4],
    ['new', 'b', 4],
    ['cache', 'c', 1, true],
  ].map(([name, namespace, bytes, isExpendable = false], serial) => ({
    metadata: { name },
    claim: { namespace },
    bytes,
    isExpendable,
    serial,
  }));
  const order = [];
  while (records.length > 0) {
    const first = firstToErase(records, ({ bytes }) => bytes);
    order.push(first.metadata.name);
    records = records.filter((record) => record !== first);
  }
  assert.equal(order, ['cache', 'old', 'small', 'new']);
});

test.run();
