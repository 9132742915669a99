// Volumes that outlast their claims for a day.

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { volumeKeepingLimits } from '../../../../../cluster/limits/kept-volumes.ts';
import { awaitsDataDeletion, selectedNodeAnnotation } from '../../../../../cluster/objects/kinds/storage.ts';
import { claimSpec, createCluster } from './workload-world.ts';

const hourMs = 3_600_000;
const annotations = { 'shoal.dev/keep-volume': 'true', [selectedNodeAnnotation]: 'peer-1' };
const claim = (name, spec) => ({
  apiVersion: 'v1',
  kind: 'PersistentVolumeClaim',
  metadata: { name, annotations },
  spec: { ...claimSpec(), ...spec },
});

function deleteClaim(cluster) {
  cluster.create(claim('data'));
  const { volumeName } = cluster.get('pvc', 'data').spec;
  cluster.remove('pvc', 'data');
  return volumeName;
}

test('a kept volume is reclaimed after a day', () => {
  const cluster = createCluster(1);
  const name = deleteClaim(cluster);
  cluster.world.run(23.9 * hourMs);
  assert.not(awaitsDataDeletion(cluster.get('pv', name)));
  cluster.world.run(0.2 * hourMs);
  assert.ok(awaitsDataDeletion(cluster.get('pv', name)));
});

test('only a claim of the same name gets a kept volume back', () => {
  const cluster = createCluster(1);
  const volumeName = deleteClaim(cluster);
  cluster.create(claim('other', { volumeName }), claim('data', { volumeName }));
  assert.equal(
    ['other', 'data'].map((name) => cluster.get('pvc', name).status.phase),
    ['Pending', 'Bound'],
  );
  assert.is(cluster.get('pv', volumeName).spec.persistentVolumeReclaimPolicy, 'Delete');
});

test('one kept volume too many replaces the oldest', () => {
  const cluster = createCluster(1);
  const names = Array.from({ length: volumeKeepingLimits.perNamespaceMax + 1 }, () => deleteClaim(cluster));
  assert.equal(
    names.filter((name) => awaitsDataDeletion(cluster.get('pv', name))),
    [names[0]],
  );
});

test.run();
