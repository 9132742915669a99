// How full claims are: in the volume list, the status, the kubelet's metrics and its summary.

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { database } from './replicated.ts';
import { isReady } from '../world.ts';

const mebibyte = 2 ** 20;
const problemsOf = (scene) => scene.call(1, 'GET', '/shoal/v1/status').object.problems;
const useOf = (scene) => scene.call(1, 'GET', '/shoal/v1/volumes').object.volumes[0].use;

function pageOf(scene, path) {
  let text = '';
  const request = { method: 'GET', query: '', headers: {}, body: null };
  scene.world.request(
    1,
    { ...request, path: `/api/v1/nodes/${scene.pods()[0].spec.nodeName}/proxy${path}` },
    { answer: ({ body }) => (text = body), broken() {} },
  );
  scene.until(path, () => text !== '', 10_000);
  return text;
}

test('a replicated claim on a worker is a problem while it is nearly out of space or inodes', () => {
  const scene = database({
    peers: 2,
    workers: 1,
    starts: false,
    prepare: ({ call }) =>
      call(1, 'PATCH', '/api/v1/nodes/peer-1', { spec: { taints: [{ key: 'a', effect: 'NoSchedule' }] } }),
  });
  const { engine } = scene.world.machine(2);
  const fullness = () => problemsOf(scene).find(({ reason }) => reason === 'VolumeNearlyFull')?.message;
  function measured(use) {
    engine.use = use;
    scene.pass(31_000);
  }
  scene.writes();
  scene.world.replication.writeUntil(0);
  const full = { usedBytes: 950 * mebibyte, availableBytes: 50 * mebibyte, inodesUsed: 10, inodesFree: 90 };
  measured(full);
  assert.equal(useOf(scene), full);
  assert.match(fullness(), 'Claim default/data-db-0 is 95% full, with 50Mi left.');
  assert.match(scene.events(), 'VolumeNearlyFull: The volume is 95% full');

  measured({ ...full, usedBytes: 951 * mebibyte, availableBytes: 49 * mebibyte });
  assert.equal(useOf(scene), full, 'a small change is not logged');
  const labels = '{namespace="default",persistentvolumeclaim="data-db-0"}';
  const metrics = pageOf(scene, '/metrics');
  assert.match(metrics, `kubelet_volume_stats_used_bytes${labels} ${951 * mebibyte}\n`);
  assert.match(metrics, `kubelet_volume_stats_capacity_bytes${labels} ${1000 * mebibyte}\n`);
  assert.match(metrics, `kubelet_volume_stats_inodes${labels} 100\n`);

  measured({ usedBytes: mebibyte, availableBytes: 999 * mebibyte, inodesUsed: 99, inodesFree: 1 });
  assert.match(fullness(), 'has used 99% of its inodes');
  measured({ ...full, usedBytes: 900 * mebibyte, availableBytes: 100 * mebibyte });
  assert.is(fullness(), undefined);
});

test('a local claim is measured against its size', () => {
  const scene = database({ peers: 1, node: 1, className: 'local', starts: false });
  scene.until('the pod', () => scene.pods().some(isReady), 10_000);
  const { files } = scene.world.machine(1).storage;
  files.set(`${[...files.keys()].find((path) => path.startsWith('/volumes/'))}/file`, 'x'.repeat(3 * mebibyte));
  scene.pass(31_000);
  const use = { usedBytes: 3 * mebibyte, availableBytes: 1021 * mebibyte };
  assert.equal(useOf(scene), use);
  const { time: _, ...entry } = JSON.parse(pageOf(scene, '/stats/summary')).pods[0].volume.find(({ pvcRef }) => pvcRef);
  assert.equal(entry, {
    ...use,
    capacityBytes: 2 ** 30,
    name: 'data',
    pvcRef: { name: 'data-db-0', namespace: 'default' },
  });
});

test.run();
