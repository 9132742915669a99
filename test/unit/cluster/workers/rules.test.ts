// What one worker gets, and what it may write.

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { newFenceLease } from '../../../../cluster/objects/records/nodes/fencing.ts';
import { withAt } from '../../../../cluster/objects/fields.ts';
import { keyOf } from '../../../../cluster/objects/objects.ts';
import { createRandom } from '../../../../cluster/random.ts';
import { place } from '../../../../cluster/state/indexes.ts';
import { localDataFinalizer, localProvisioner } from '../../../../cluster/objects/kinds/storage.ts';
import { emptyContents } from '../../../../cluster/state/state.ts';
import { decodeWorkerMessage, encodeWorkerMessage } from '../../../../cluster/wire/workers.ts';
import { createInterests } from '../../../../cluster/workers/interests.ts';
import { checkWrite } from '../../../../cluster/workers/writes.ts';

const made = (kind, name, fields = {}, metadata = {}) => ({
  apiVersion: 'v1',
  kind,
  metadata: { name, uid: `uid-${name}`, resourceVersion: '7', creationTimestamp: '2030-01-01T00:00:00Z', ...metadata },
  ...fields,
});
const inDefault = { namespace: 'default' };
const pod = (name, nodeName, spec = {}) =>
  made(
    'Pod',
    name,
    {
      spec: {
        nodeName,
        restartPolicy: 'Always',
        dnsPolicy: 'ClusterFirst',
        terminationGracePeriodSeconds: 30,
        containers: [{ name: 'app', image: 'app', imagePullPolicy: 'Always', terminationMessagePolicy: 'File' }],
        ...spec,
      },
      status: { phase: 'Pending' },
    },
    inDefault,
  );
const node = (name) =>
  made(
    'Node',
    name,
    { spec: { podCIDR: '10.244.1.0/24' }, status: {} },
    { labels: { 'shoal.dev/worker': 'true' }, annotations: { 'shoal.dev/peer-id': `peer-${name}` } },
  );
const claim = (name, volumeName, phase) =>
  made('PersistentVolumeClaim', name, { spec: { volumeName }, status: { phase } }, inDefault);
const copy = (name) => ({ node: name, id: name, inSync: true, report: null });
const record = made('VolumeRecord', 'data', {
  key: 'epoch-key',
  epoch: 1,
  copies: [copy('a'), copy('b')],
  retired: [{ node: 'c', id: 'old' }],
  attachment: { id: '1', node: 'b', pods: [], report: null },
});
const restore = made('VolumeTask', 'restore-uid-data', {
  action: 'restore',
  claim: { ...inDefault, name: 'data', uid: 'uid-data' },
  phase: 'running',
  node: null,
  attempts: 0,
  message: '',
  repository: { password: 'p' },
});
const own = pod('own', 'a', {
  volumes: [
    { name: 's', secret: { secretName: 'own' } },
    { name: 'c', persistentVolumeClaim: { claimName: 'unbound' } },
  ],
});

const state = { ...emptyContents('10.96.0.0/16') };
for (const [resource, objects] of Object.entries({
  'core/nodes': [node('a'), node('b')],
  'core/pods': [own, pod('foreign', 'b', { volumes: [{ name: 's', secret: { secretName: 'foreign' } }] })],
  'core/secrets': ['own', 'foreign', 'pull'].map((name) => made('Secret', name, {}, inDefault)),
  'core/serviceaccounts': [made('ServiceAccount', 'default', { imagePullSecrets: [{ name: 'pull' }] }, inDefault)],
  'core/persistentvolumeclaims': [claim('unbound', 'other', 'Pending'), claim('data', 'data', 'Bound')],
  'core/persistentvolumes': [
    made('PersistentVolume', 'other', { spec: {} }),
    made('PersistentVolume', 'data', { spec: { claimRef: { ...inDefault, name: 'data' } } }),
  ],
  '_shoal/replicatedvolumes': [record],
  '_shoal/volumetasks': [restore],
  '_shoal/workers': [made('Worker', 'a', { peer: 'peer-a' }), made('Worker', 'b', { peer: 'peer-b' })],
  '_shoal/secrets': [
    made('Secret', 'ca', {
      data: { 'tls.key': 'SIGNING' },
      upcoming: { cert: 'next', key: 'SIGNING' },
      rotation: { previous: [], frontProxy: { key: 'SIGNING' } },
    }),
  ],
  '_shoal/tokenkeys': [made('TokenKeys', 'service-accounts', { keys: [{ kid: 'one', secret: 'SIGNING' }] })],
}))
  for (const object of objects) place(state, keyOf(resource, object), object);

const setOf = (name) =>
  new Map([...createInterests(state).follow(state, name)].filter(([, object]) => object !== null));
const stored = (key) => state.objects.get(key);
const check = (op) => checkWrite(state, stored('_shoal/workers//a'), op).reason ?? 'allowed';
const update = (key, path, value) =>
  check({ op: 'update', key, object: withAt(setOf('a').get(key) ?? stored(key), path, value) });
const create = (resource, object) => check({ op: 'create', key: keyOf(resource, object), object });

test('a worker gets what its pods and volumes refer to, without signing keys', () => {
  assert.equal([...setOf('a').keys()].sort(), [
    '_shoal/replicatedvolumes//data',
    '_shoal/secrets//ca',
    '_shoal/tokenkeys//service-accounts',
    '_shoal/volumetasks//restore-uid-data',
    '_shoal/workers//a',
    'core/nodes//a',
    'core/persistentvolumeclaims/default/data',
    'core/persistentvolumeclaims/default/unbound',
    'core/persistentvolumes//data',
    'core/pods/default/own',
    'core/secrets/default/own',
    'core/secrets/default/pull',
    'core/serviceaccounts/default/default',
  ]);
  assert.not.match(JSON.stringify([...setOf('a')]), 'SIGNING');
});

test("an epoch's key and a repository's password go only to the nodes that use them", () => {
  assert.equal(
    ['a', 'b', 'c', 'd'].map((name) => setOf(name).get('_shoal/replicatedvolumes//data')?.key),
    ['epoch-key', 'epoch-key', '', undefined],
  );
  assert.equal(
    ['a', 'b'].map((name) => setOf(name).get('_shoal/volumetasks//restore-uid-data').repository),
    [null, { password: 'p' }],
  );
});

const report = {
  store: null,
  problem: null,
  serving: null,
  marks: [],
  hashed: null,
  outgrown: null,
  transfers: [],
  compared: [],
};
/** Checks a write as if `key` held this object. */
function checkOn(key, object, op) {
  const other = { ...emptyContents('10.96.0.0/16') };
  place(other, key, object);
  return checkWrite(other, stored('_shoal/workers//a'), { key, ...op });
}

test('a worker may repeat the precopy of a backup only in a new attempt, and before its snapshot', () => {
  function repeat(phase, attempts) {
    const fields = { action: 'backup', phase, node: 'a', message: '', repository: null };
    const task = { ...restore, ...fields, attempts: 1, precopy: 'done' };
    const object = { ...task, attempts, precopy: 'wanted' };
    return checkOn(keyOf('_shoal/volumetasks', task), task, { op: 'update', object }).reason ?? 'allowed';
  }
  assert.equal(
    [repeat('preparing', 2), repeat('preparing', 1), repeat('uploading', 2)],
    ['allowed', 'Forbidden', 'Forbidden'],
  );
});

test("a worker can't cut a finalizer's wait short", () => {
  const key = keyOf('core/pods', own),
    terminating = withAt(own, 'metadata.deletionTimestamp', '2030-01-01T00:00:30Z');
  for (const pod of [own, terminating]) {
    const held = withAt(pod, 'metadata.finalizers', ['example.com/audit']);
    assert.match(checkOn(key, held, { op: 'delete' }).message, 'it waits for example.com/audit');
  }
  assert.equal(checkOn(key, own, { op: 'delete' }).expect, { uid: 'uid-own', revision: 7 }, 'one may yet be added');
  assert.equal(checkOn(key, terminating, { op: 'delete' }).expect, { uid: 'uid-own' });

  const csi = { driver: localProvisioner, volumeHandle: 'local', volumeAttributes: { node: 'a' } };
  const spec = {
    csi,
    accessModes: ['ReadWriteOnce'],
    capacity: { storage: '1Gi' },
    volumeMode: 'Filesystem',
    persistentVolumeReclaimPolicy: 'Delete',
    claimRef: { uid: 'claim' },
  };
  const outcomes = ['Bound', 'Released'].map((phase) => {
    const volume = made('PersistentVolume', 'local', { spec, status: { phase } }, { finalizers: [localDataFinalizer] });
    const object = withAt(volume, 'metadata.finalizers', []);
    return checkOn('core/persistentvolumes//local', volume, { op: 'update', object }).reason ?? 'allowed';
  });
  assert.equal(outcomes, ['Forbidden', 'allowed'], "a local volume's finalizer stays while the volume is in use");
});

test('a write that a pod entitled it to is a conflict soon after the pod has left, and forbidden otherwise', () => {
  const reasonAfter = (change, revision, key, object = stored(key)) => {
    const other = { ...emptyContents('10.96.0.0/16'), revision };
    other.changes = other.changes.with([{ ...change, revision: 8 }]);
    place(other, key, object);
    return checkWrite(other, stored('_shoal/workers//a'), { op: 'update', key, object }).reason;
  };
  const deletion = (object) => ({ type: 'DELETED', object, previous: object });
  const move = { type: 'MODIFIED', object: record, previous: withAt(record, 'attachment.node', 'a') };
  for (const key of [
    'core/persistentvolumeclaims/default/data',
    'core/persistentvolumes//data',
    keyOf('_shoal/volumetasks', restore),
  ]) {
    const reasons = [
      reasonAfter(deletion(own), 9, key),
      reasonAfter(move, 9, key),
      reasonAfter(deletion(own), 2_000, key),
      reasonAfter(deletion(stored('core/pods/default/foreign')), 9, key),
    ];
    assert.equal(reasons, ['Conflict', 'Conflict', 'Forbidden', 'Forbidden'], key);
  }
  const leased = newFenceLease(own, { uid: 'lease', nowWallMs: 0 }, { seconds: 10, volumes: [] });
  assert.is(reasonAfter(deletion(own), 9, keyOf('coordination.k8s.io/leases', leased), leased), 'Conflict');
});

const [ownPod, ownNode, volume] = ['core/pods/default/own', 'core/nodes//a', '_shoal/replicatedvolumes//data'];
const annotated = (more) => ({ ...stored(ownNode).metadata.annotations, ...more });
const lease = (of, terms = { seconds: 10, volumes: [] }) => newFenceLease(of, { uid: 'lease', nowWallMs: 0 }, terms);

for (const [what, expected, write] of [
  ["its pod's status", 'allowed', () => update(ownPod, 'status.phase', 'Running')],
  ["its pod's deletion", 'allowed', () => check({ op: 'delete', key: ownPod })],
  [
    "its pod's spec",
    'Forbidden',
    () => update(ownPod, 'spec.volumes', [{ name: 's', secret: { secretName: 'foreign' } }]),
  ],
  ["its pod's labels", 'Forbidden', () => update(ownPod, 'metadata.labels', { app: 'db' })],
  ['a status of the wrong type', 'Invalid', () => update(ownPod, 'status.conditions', 5)],
  ['a status with a null', 'Invalid', () => update(ownPod, 'status.conditions', [null])],
  [
    'a pod that has changed since',
    'Conflict',
    () => check({ op: 'update', key: ownPod, object: own, expect: { revision: 6 } }),
  ],
  ["another pod's status", 'Forbidden', () => update('core/pods/default/foreign', 'status.phase', 'Failed')],
  ["another pod's deletion", 'Forbidden', () => check({ op: 'delete', key: 'core/pods/default/foreign' })],
  ['a new pod', 'Forbidden', () => create('core/pods', pod('new', 'a'))],
  ["its Node's annotations", 'allowed', () => update(ownNode, 'metadata.annotations', annotated({ note: 'x' }))],
  [
    "another peer's id",
    'Forbidden',
    () => update(ownNode, 'metadata.annotations', annotated({ 'shoal.dev/peer-id': 'peer-b' })),
  ],
  [
    'an API port',
    'Forbidden',
    () => update(ownNode, 'metadata.annotations', annotated({ 'shoal.dev/api-port': '6443' })),
  ],
  [
    'a public address',
    'Forbidden',
    () => update(ownNode, 'metadata.annotations', annotated({ 'shoal.dev/public-address': '203.0.113.9' })),
  ],
  ["its Node's subnet", 'Forbidden', () => update(ownNode, 'spec.podCIDR', '10.244.2.0/24')],
  [
    'a restricted label',
    'Forbidden',
    () =>
      update(ownNode, 'metadata.labels', { 'shoal.dev/worker': 'true', 'node-restriction.kubernetes.io/safe': 'yes' }),
  ],
  ['its Node without the label of a worker', 'Forbidden', () => update(ownNode, 'metadata.labels', {})],
  ['another Node', 'Forbidden', () => update('core/nodes//b', 'status', { phase: 'Running' })],
  ['a Secret', 'Forbidden', () => update('core/secrets/default/own', 'data', {})],
  [
    'a role binding',
    'Forbidden',
    () => create('rbac.authorization.k8s.io/clusterrolebindings', made('ClusterRoleBinding', 'all')),
  ],
  [
    'its own promotion',
    'Forbidden',
    () => update('_shoal/workers//a', 'promotion', { id: 'abcdef', secret: '0123456789abcdef' }),
  ],
  ["its pod's lease", 'allowed', () => create('coordination.k8s.io/leases', lease(own))],
  [
    "another pod's lease",
    'Forbidden',
    () => create('coordination.k8s.io/leases', lease(stored('core/pods/default/foreign'))),
  ],
  [
    'the lease of a pod that has been replaced',
    'Conflict',
    () => create('coordination.k8s.io/leases', lease({ ...own, metadata: { ...own.metadata, uid: 'earlier' } })),
  ],
  [
    "a lease on another's volume",
    'Forbidden',
    () => create('coordination.k8s.io/leases', lease(own, { seconds: 10, volumes: ['data'] })),
  ],
  ["its copy's report", 'allowed', () => update(volume, 'copies', [{ ...copy('a'), report }, copy('b')])],
  [
    'a malformed report',
    'Forbidden',
    () => update(volume, 'copies', [{ ...copy('a'), report: { marks: 1 } }, copy('b')]),
  ],
  ["another copy's report", 'Forbidden', () => update(volume, 'copies', [copy('a'), { ...copy('b'), report }])],
  [
    'which copies are in sync',
    'Forbidden',
    () => update(volume, 'copies', [copy('a'), { ...copy('b'), inSync: false }]),
  ],
  [
    "the use of a volume that it hasn't mounted",
    'Forbidden',
    () => update('core/persistentvolumes//other', 'metadata.annotations', { 'shoal.dev/use': '1 1' }),
  ],
  ["a volume's epoch", 'Forbidden', () => update(volume, 'epoch', 2)],
  ["a volume's attachment", 'Forbidden', () => update(volume, 'attachment.node', 'a')],
  ["another node's retired copy", 'Forbidden', () => update(volume, 'retired', [])],
  ["another node's restore", 'Forbidden', () => update('_shoal/volumetasks//restore-uid-data', 'phase', 'done')],
]) {
  test(`${what}: ${expected}`, () => assert.is(write(), expected));
}

test('a frame reads back as it was written, and a damaged one never throws', () => {
  const random = createRandom(1),
    bytes = new Uint8Array([1, 2, 3]),
    readiness = { ready: false, reason: 'why' };
  for (const message of [
    {
      type: 'attach',
      session: '1.1',
      name: 'a',
      cursor: { epoch: 1, revision: 9 },
      resumes: true,
      levels: { minLevel: 1, maxLevel: 3 },
    },
    { type: 'heartbeat', session: '1.1', ...readiness },
    {
      type: 'request',
      session: '1.1',
      id: 2,
      oldest: 1,
      request: { what: 'token', pod: ownPod, podUid: 'u', audience: '', expirationSeconds: 600, askedWallMs: 2 ** 41 },
    },
    { type: 'update', session: '1.1', sequence: 1, index: 0, last: true, pieces: [{ section: 'own', data: bytes }] },
    { type: 'report', run: 2 ** 41, from: 1, to: 2, claims: [{ worker: 'peer-a', state: 'lost', ...readiness }] },
  ]) {
    const frame = encodeWorkerMessage(message).slice();
    assert.equal(decodeWorkerMessage(frame), message);
    for (let round = 0; round < 500; round += 1) {
      assert.type(
        decodeWorkerMessage(
          frame.with(random.below(frame.length), random.below(256)).slice(0, random.between(1, 2 * frame.length)),
        ),
        'object',
      );
    }
  }
});

test("a worker's Node keeps cloud-provided addresses, but the worker can't add an address or a role label itself", () => {
  const key = 'core/nodes//a';
  const addresses = [{ type: 'ExternalIP', address: '203.0.113.7' }];
  assert.is(update(key, 'status.addresses', addresses), 'Forbidden');
  const labels = { ...node('a').metadata.labels, 'node-role.kubernetes.io/control-plane': '' };
  assert.is(update(key, 'metadata.labels', labels), 'Forbidden');
  const given = withAt(node('a'), 'status.addresses', addresses);
  const object = withAt(given, 'status.images', [{ names: ['app:1'], sizeBytes: 5 }]);
  assert.is(checkOn(key, given, { op: 'update', object }).reason, undefined);
});

test.run();
