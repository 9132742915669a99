// Binding, provisioning, protection and reclaiming of PersistentVolumes.

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { withoutFinalizer } from '../../../../../cluster/api/verbs/deletion.ts';
import {
  awaitsDataDeletion,
  localDataFinalizer,
  localVolumeOf,
  selectedNodeAnnotation,
  storage,
} from '../../../../../cluster/objects/kinds/storage.ts';
import { barePod, claimSpec, createCluster } from './workload-world.ts';

const claim = (name, spec) => ({
  apiVersion: 'v1',
  kind: 'PersistentVolumeClaim',
  metadata: { name },
  spec: { ...claimSpec(), ...spec },
});
const volume = (name, size, spec) => ({
  apiVersion: 'v1',
  kind: 'PersistentVolume',
  metadata: { name },
  spec: { accessModes: ['ReadWriteOnce'], capacity: { storage: size }, hostPath: { path: `/srv/${name}` }, ...spec },
});
const storageClass = (name, provisioner, more) => ({
  apiVersion: 'storage.k8s.io/v1',
  kind: 'StorageClass',
  metadata: { name },
  provisioner,
  ...more,
});
const select = (node) => ({ metadata: { annotations: { [selectedNodeAnnotation]: node } } });
const noClass = { storageClassName: '' };

function provisioned() {
  const cluster = createCluster();
  cluster.create(claim('data'));
  assert.equal(cluster.names('pv'), [], 'waits for a consumer');
  cluster.patch('pvc', 'data', select('peer-2'));
  const name = cluster.get('pvc', 'data').spec.volumeName;
  return { cluster, name, pv: () => cluster.get('pv', name) };
}

test('provisions a volume on the selected node, and expands it', () => {
  const { cluster, name, pv } = provisioned();
  assert.equal(localVolumeOf(pv()), { node: 'peer-2', handle: name });
  cluster.patch('pvc', 'data', { spec: claimSpec('2Gi') });
  assert.equal(cluster.get('pvc', 'data').status, {
    phase: 'Bound',
    accessModes: ['ReadWriteOnce'],
    capacity: { storage: '2Gi' },
  });
  cluster.assertQuiet();
});

test('deletion waits for the pod, then for the node to erase the data', () => {
  const { cluster, name, pv } = provisioned();
  const volumes = [{ name: 'v', persistentVolumeClaim: { claimName: 'data' } }];
  cluster.create(barePod('user', { nodeName: 'peer-2', volumes }));
  cluster.remove('pv', name);
  cluster.remove('pvc', 'data');
  cluster.remove('pods', 'user');
  assert.is(pv().status.phase, 'Bound');
  cluster.kubelet();
  assert.equal(cluster.names('pvc'), []);
  assert.ok(awaitsDataDeletion(pv()));
  cluster.world.write([withoutFinalizer(storage.volumes, pv(), localDataFinalizer)]);
  cluster.assertQuiet();
  assert.is(pv(), null);
});

test('a released volume is deleted when its node leaves', () => {
  const { cluster, pv } = provisioned();
  cluster.remove('pvc', 'data');
  cluster.remove('nodes', 'peer-2');
  assert.is(pv(), null);
});

test('Retain never erases data, and rebinds only once claimRef is cleared', () => {
  const { cluster, name, pv } = provisioned();
  cluster.patch('pv', name, { spec: { persistentVolumeReclaimPolicy: 'Retain' } });
  cluster.world.listen(() => assert.not.ok(pv() && awaitsDataDeletion(pv())));
  cluster.remove('pvc', 'data');
  cluster.create(claim('data', { volumeName: name, storageClassName: 'local' }));
  assert.equal([pv().status.phase, cluster.get('pvc', 'data').status.phase], ['Released', 'Pending']);
  cluster.patch('pv', name, { spec: { claimRef: null } });
  assert.is(cluster.get('pvc', 'data').status.phase, 'Bound');
  cluster.remove('pvc', 'data');
  cluster.remove('pv', name);
  assert.is(pv(), null);
});

test('each claim gets the smallest volume that fits, or the one reserved for it', () => {
  const cluster = createCluster();
  cluster.create(...['a', 'b', 'c', 'd'].map((name) => claim(name, noClass)));
  cluster.create(
    volume('large', '10Gi'),
    volume('small', '2Gi'),
    volume('tiny', '1G'),
    volume('read-only', '1Gi', { accessModes: ['ReadOnlyMany'] }),
    volume('classed', '1Gi', { storageClassName: 'fast' }),
    volume('reserved', '1Gi', { claimRef: { namespace: 'default', name: 'd' } }),
  );
  assert.equal(
    cluster.all('pvc').map(({ spec }) => spec.volumeName),
    ['small', 'large', undefined, 'reserved'],
  );
  cluster.assertQuiet();
});

test('of two claims that name one volume, one gets it', () => {
  const cluster = createCluster();
  cluster.create(volume('one', '1Gi'), ...['a', 'b'].map((name) => claim(name, { ...noClass, volumeName: 'one' })));
  cluster.world.run(2_000);
  assert.equal(
    cluster
      .all('pvc')
      .map(({ status }) => status.phase)
      .sort(),
    ['Bound', 'Pending'],
  );
  assert.equal(cluster.events('FailedBinding'), ['volume "one" already bound to a different claim.']);
});

test('a static volume binds only on its node; another choice goes back to the scheduler', () => {
  const cluster = createCluster();
  const matchExpressions = [{ key: 'kubernetes.io/hostname', operator: 'In', values: ['peer-3'] }];
  const nodeAffinity = { required: { nodeSelectorTerms: [{ matchExpressions }] } };
  cluster.create(
    storageClass('disks', 'kubernetes.io/no-provisioner', { volumeBindingMode: 'WaitForFirstConsumer' }),
    volume('disk', '1Gi', { storageClassName: 'disks', nodeAffinity, persistentVolumeReclaimPolicy: 'Delete' }),
    claim('data', { storageClassName: 'disks' }),
  );
  cluster.patch('pvc', 'data', select('peer-1'));
  assert.equal(cluster.get('pvc', 'data').metadata.annotations, {});
  cluster.patch('pvc', 'data', select('peer-3'));
  assert.is(cluster.get('pvc', 'data').spec.volumeName, 'disk');
  cluster.remove('pvc', 'data');
  assert.is(cluster.get('pv', 'disk').status.phase, 'Failed', 'nothing may delete a hostPath');
});

test('hands a claim to an external provisioner and binds the result', () => {
  const cluster = createCluster();
  cluster.create(storageClass('nfs', 'example.com/nfs'), claim('data', { storageClassName: 'nfs' }));
  const { annotations, uid } = cluster.get('pvc', 'data').metadata;
  assert.is(annotations['volume.kubernetes.io/storage-provisioner'], 'example.com/nfs');
  cluster.create(volume('share', '1Gi', { claimRef: { namespace: 'default', name: 'data', uid } }));
  assert.is(cluster.get('pvc', 'data').status.phase, 'Bound');
  cluster.world.write([{ op: 'delete', key: `${storage.volumes}//share` }]);
  cluster.assertQuiet();
  assert.is(cluster.get('pvc', 'data').status.phase, 'Lost');
});

test('says why a claim cannot be provisioned', () => {
  const cluster = createCluster();
  cluster.create(claim('a', { volumeMode: 'Block' }), claim('b', { storageClassName: 'gp3' }));
  assert.equal(cluster.events('ProvisioningFailed'), [
    'local.shoal.dev does not support volumeMode: Block; remove it or use another StorageClass',
    'storageclass.storage.k8s.io "gp3" not found',
  ]);
  cluster.assertQuiet();
});

test('an ephemeral claim lives as long as its pod, and never takes over an existing claim', () => {
  const cluster = createCluster();
  const volumes = [{ name: 'tmp', ephemeral: { volumeClaimTemplate: { spec: claimSpec() } } }];
  cluster.create(claim('b-tmp'), barePod('a', { volumes }), barePod('b', { volumes }));
  assert.equal(cluster.names('pvc'), ['a-tmp', 'b-tmp']);
  cluster.remove('pods', 'a', { foreground: true });
  cluster.remove('pods', 'b');
  cluster.kubelet(2);
  assert.equal([cluster.names('pods'), cluster.names('pvc')], [[], ['b-tmp']]);
});

test.run();
