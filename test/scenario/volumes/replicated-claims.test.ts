// The life of a replicated claim: placement, scheduling, rebuilding and deletion.

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { storageNodes } from '../../../cluster/objects/records/volumes/replicated-volume.ts';
import { list } from '../../../cluster/state/query.ts';
import { claims, claimSpec, cluster, database, sets, workload } from './replicated.ts';
import { accepted, deploymentsPath, isReady } from '../world.ts';

const claimPath = `${claims}/data-db-0`;
const patchNode = (scene, number, patch) =>
  accepted(scene.call(1, 'PATCH', `/api/v1/nodes/peer-${number}`, patch), 200);

test('copies are spread over zones and placed by free space, and a cordoned node hands its copy over', () => {
  const scene = database({
    peers: 5,
    node: 1,
    prepare(formed) {
      assert.equal(
        list(formed.world.checker.history.state, storageNodes),
        [],
        'nothing is reported before the first claim',
      );
      ['a', 'a', 'b', 'b', 'c'].forEach((zone, at) =>
        patchNode(formed, at + 1, { metadata: { labels: { 'topology.kubernetes.io/zone': zone } } }),
      );
      [50, 90, 20, 30, 10].forEach((gibibytes, at) => {
        formed.world.machine(at + 1).engine.diskBytes = gibibytes * 2 ** 30;
      });
    },
  });
  assert.equal(scene.inSync(), ['peer-1', 'peer-4', 'peer-5']);
  const before = scene.running();
  patchNode(scene, 4, { spec: { unschedulable: true } });
  scene.until(
    'the hand-over',
    () => {
      assert.ok(scene.inSync().length >= 3);
      return scene.files().join() === '1,0,1,0,1';
    },
    30_000,
  );
  scene.writes();
  assert.equal([scene.inSync(), scene.running()], [['peer-1', 'peer-3', 'peer-5'], before]);
});

test('a volume starts on one node, and needs two copies once it has had them', () => {
  const scene = database({
    node: 1,
    prepare({ world }) {
      for (const peer of [2, 3]) world.machine(peer).engine.isInstalled = false;
    },
  });
  assert.equal([scene.health(), scene.record().requiredCopies], ['Degraded', 1]);
  scene.world.machine(2).engine.isInstalled = true;
  scene.until('a second copy', () => scene.record().requiredCopies === 2, 60_000);
  scene.strike({ kind: 'storage', peer: 2, harm: 'isolated', forMs: 60_000 });
  scene.until('blocked writes', () => scene.health() === 'Blocked', 10_000);
  const metadata = { annotations: { 'shoal.dev/min-copies': '1' } };
  accepted(scene.call(1, 'PATCH', `/api/v1/persistentvolumes/${scene.record().metadata.name}`, { metadata }), 200);
  scene.writes(15_000);
});

test('claims that cannot be served say why', () => {
  const scene = database({
    peers: 1,
    node: 1,
    starts: false,
    prepare({ world }) {
      world.machine(1).engine.isInstalled = false;
    },
  });
  scene.pass(8_000);
  assert.match(scene.events(), "can't mount replicated volumes: qemu-storage-daemon is not installed");
  assert.match(
    scene.events(),
    'ProvisioningFailed: no node can hold replicated volumes; node peer-1: qemu-storage-daemon is not installed',
  );
  scene.world.machine(1).engine.isInstalled = true;
  scene.writes(60_000);
});

test('a rollout keeps the pods of a claim on one node', () => {
  const scene = cluster(),
    volumes = [{ name: 'data', persistentVolumeClaim: { claimName: 'data' } }];
  accepted(scene.call(1, 'POST', claims, { metadata: { name: 'data' }, spec: claimSpec() }), 201);
  // Until every node has reported its engine.
  scene.pass(1_000);
  accepted(scene.call(1, 'POST', deploymentsPath, { metadata: { name: 'db' }, spec: workload(2, volumes) }), 201);
  scene.writes();
  const [
    {
      metadata: { uid },
    },
  ] = scene.pods();
  accepted(scene.call(1, 'PATCH', `${deploymentsPath}/db`, { spec: workload(3, volumes) }), 200);
  scene.until('the rollout', () => scene.pods().every((pod) => pod.metadata.uid !== uid && isReady(pod)), 20_000);
  assert.equal(
    scene.pods().map(({ spec }) => spec.nodeName),
    ['peer-2'],
  );
});

test("a claim's copies go with it, also from a node that was down", () => {
  const scene = database();
  scene.strike({ kind: 'power', peers: [3], forMs: 25_000 });
  accepted(scene.call(1, 'DELETE', '/apis/apps/v1/namespaces/default/statefulsets/db'), 200);
  accepted(scene.call(1, 'DELETE', claimPath), 200);
  scene.until('the volume to go', () => list(scene.state(), 'core/persistentvolumes').length === 0, 24_000);
  scene.pass(1_000);
  assert.equal(scene.files(), [1, 1, 1]);
  accepted(scene.call(1, 'POST', '/shoal/v1/volumes/prune', { names: ['default/data-db-0'] }), 200);
  scene.pass(1_000);
  assert.equal(scene.files(), [0, 0, 1]);
  scene.until('the last copy to go', () => scene.record() === undefined, 40_000);
  assert.equal(scene.files(), [0, 0, 0]);
});

function withStartupProbe(servesAfterMs, probe) {
  const scene = cluster();
  const spec = { ...workload(2), volumeClaimTemplates: [{ metadata: { name: 'data' }, spec: claimSpec() }] };
  Object.assign(spec.template.spec.containers[0], {
    env: [{ name: 'SIM_SERVES_AFTER_MS', value: String(servesAfterMs) }],
    startupProbe: { httpGet: { port: 80 }, ...probe },
  });
  accepted(scene.call(1, 'POST', sets, { metadata: { name: 'db' }, spec }), 201);
  const status = () => scene.pods()[0]?.status?.containerStatuses?.[0];
  scene.until('the container', () => status()?.state.running !== undefined, 20_000);
  return { ...scene, status };
}

test("a startup probe passes as soon as the program serves, and early tries don't count against it", () => {
  const scene = withStartupProbe(3_500, { failureThreshold: 1 });
  scene.pass(5_000);
  assert.equal([scene.status().ready, scene.status().restartCount], [true, 0]);
  assert.not.match(scene.events(), 'Unhealthy');
});

test('a startup probe still waits for its own delay, and fails after as many periods as it allows', () => {
  const delayed = withStartupProbe(500, { initialDelaySeconds: 8 });
  delayed.pass(7_000);
  assert.not.ok(delayed.status().ready);
  const slow = withStartupProbe(60_000, { failureThreshold: 2 });
  slow.pass(19_000);
  assert.is(slow.status().restartCount, 0);
  slow.until('a restart', () => slow.status().restartCount === 1, 5_000);
});

test.run();
