// A pod's volumes through disk errors and a power cut, in a whole simulated cluster.

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { accepted, calmPlan, createScene, isReady } from '../world.ts';

const home = '/api/v1/namespaces/default';

function startDatabase(seed) {
  const scene = createScene(calmPlan(seed, 3));
  scene.form();
  scene.strike({ kind: 'runtime', peer: 2, faults: { createFails: 300, callMsMax: 500 }, forMs: 3_600_000 });
  const create = (kind, fields) =>
    accepted(
      scene.call(1, 'POST', `${home}/${kind.toLowerCase()}s`, {
        apiVersion: 'v1',
        kind,
        metadata: { name: 'db' },
        ...fields,
      }),
      201,
    );
  create('Secret', { stringData: { password: 'hidden' } });
  create('PersistentVolumeClaim', {
    spec: { storageClassName: 'local', accessModes: ['ReadWriteOnce'], resources: { requests: { storage: '1Gi' } } },
  });
  const volumes = [
    { name: 'data', persistentVolumeClaim: { claimName: 'db' } },
    { name: 'secret', secret: { secretName: 'db' } },
  ];
  const containers = [
    { name: 'app', image: 'shoal/app:1', volumeMounts: volumes.map(({ name }) => ({ name, mountPath: `/${name}` })) },
  ];
  create('Pod', { spec: { nodeSelector: { 'kubernetes.io/hostname': 'peer-2' }, volumes, containers } });
  scene.pass(90_000);
  const [pod] = scene.pods();
  assert.ok(isReady(pod));
  const { storage } = scene.world.machine(2);
  return { scene, storage, pod, directory: [...storage.files.keys()].find((path) => path.startsWith('/volumes/')) };
}

test('data survives a power cut, a Secret comes back, and both go when they are deleted', () => {
  const { scene, storage, directory } = startDatabase(1);
  const contents = () => [...storage.files.values()].filter(Boolean).sort();
  storage.files.set(`${directory}/row`, 'committed');
  for (const peer of [1, 2, 3]) scene.world.crash(peer, true);
  assert.equal(contents(), ['committed']);
  for (const peer of [1, 2, 3]) scene.world.start(peer);
  scene.pass(90_000);
  assert.equal([isReady(scene.pods()[0]), contents()], [true, ['committed', 'hidden']]);
  for (const [resource, left] of [
    ['pods', ['committed']],
    ['persistentvolumeclaims', ['committed']],
  ]) {
    accepted(scene.call(1, 'DELETE', `${home}/${resource}/db`), 200);
    scene.pass(90_000);
    assert.equal(contents(), left);
  }
  assert.equal(scene.call(1, 'GET', '/api/v1/persistentvolumes').object.items, []);
  accepted(scene.call(1, 'POST', '/shoal/v1/volumes/prune', { names: ['default/db'] }), 200);
  scene.pass(1_000);
  assert.equal(contents(), []);
});

test('a pod that ends while its peer is down leaves no Secret behind', () => {
  const scene = createScene(calmPlan(3, 1));
  scene.form();
  accepted(scene.call(1, 'POST', `${home}/secrets`, { metadata: { name: 'key' }, stringData: { key: 'hidden' } }), 201);
  const env = [{ name: 'SIM_EXIT_AFTER_MS', value: '3000' }],
    volumes = [{ name: 'key', secret: { secretName: 'key' } }];
  const containers = [{ name: 'app', image: 'shoal/app:1', env, volumeMounts: [{ name: 'key', mountPath: '/key' }] }];
  accepted(
    scene.call(1, 'POST', `${home}/pods`, {
      metadata: { name: 'once' },
      spec: { restartPolicy: 'Never', volumes, containers },
    }),
    201,
  );
  scene.until('it runs', () => scene.pods().some(isReady), 2_000);
  const { storage } = scene.world.machine(1);
  assert.is(storage.pods().length, 1);
  scene.strike({ kind: 'crash', peers: [1], forMs: 5_000 });
  scene.pass(20_000);
  assert.equal([scene.pods()[0].status.phase, storage.pods()], ['Succeeded', []]);
});

test('the simulator reports the removal of a volume that is in use', () => {
  for (const call of ['tear-down', 'delete-local']) {
    const { scene, storage, pod, directory } = startDatabase(2);
    const port = storage.open(() => {});
    for (let i = 0; i < 5; i += 1) port.call('op', { call, pod: pod.metadata.uid, handle: directory.split('/')[2] });
    scene.world.run(scene.nowMs() + 1_000);
    assert.is(scene.world.violation()?.oracle, 'volumes-are-kept');
  }
});

/** Creates three pods at once, each with a new local claim, and counts the nodes that they get. */
function nodesUsed(peers, labels, annotations) {
  const scene = createScene(calmPlan(1, peers));
  scene.form();
  const names = ['files', 'queue', 'db'];
  const requests = { storage: '1Gi' };
  for (const name of names) {
    const spec = { storageClassName: 'local', accessModes: ['ReadWriteOnce'], resources: { requests } };
    const metadata = { name, labels, annotations };
    accepted(scene.call(1, 'POST', `${home}/persistentvolumeclaims`, { metadata, spec }), 201);
  }
  for (const name of names) {
    const volumes = [{ name, persistentVolumeClaim: { claimName: name } }];
    const spec = { volumes, containers: [{ name, image: 'shoal/app:1' }] };
    accepted(scene.call(1, 'POST', `${home}/pods`, { metadata: { name, labels }, spec }), 201);
  }
  scene.until('the pods', () => scene.pods().every(isReady), 30_000);
  return new Set(scene.pods().map(({ spec }) => spec.nodeName)).size;
}

test("a project's local volumes stay on one node, unless it asks for local ones among three nodes", () => {
  const project = { 'app.kubernetes.io/managed-by': 'shoal-deploy' };
  const asked = { 'shoal.dev/single-copy': 'true' };
  assert.equal([nodesUsed(2, project), nodesUsed(2, {}), nodesUsed(3, project, asked)], [1, 2, 3]);
});

test.run();
