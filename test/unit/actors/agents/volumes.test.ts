// What a node does with its pods' volumes, tokens and claims.

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { volumeProblems } from '../../../../actors/member/status/volumes/volume-problems.ts';
import { claimProblems } from '../../../../actors/member/status/volumes/claim-problems.ts';
import { parseToken } from '../../../../cluster/api/access/jwt.ts';
import { foundingKeys, tokenKeysResource } from '../../../../cluster/api/access/keys.ts';
import { isUnused } from '../../../../cluster/objects/kinds/local-data.ts';
import { resources } from '../../../../cluster/objects/objects.ts';
import { localDataFinalizer, localProvisioner, storage } from '../../../../cluster/objects/kinds/storage.ts';
import { list } from '../../../../cluster/state/query.ts';
import { createVolumesWorld } from './volumes-world.ts';

const config = { name: 'config', configMap: { name: 'app' } };
const scratch = { name: 'scratch', emptyDir: {} };
const data = { name: 'data', persistentVolumeClaim: { claimName: 'db' } };
const tokenVolume = (name) => ({
  name,
  projected: { sources: [{ serviceAccountToken: { path: 'token', audience: 'vault', expirationSeconds: 600 } }] },
});
const newKeys = ({ put, services }) =>
  put(tokenKeysResource, 'service-accounts', { keys: foundingKeys(services.newUid, 0).keys }, '');
const localOn = (node) => ({ csi: { driver: localProvisioner, volumeHandle: 'pvc-1', volumeAttributes: { node } } });

function bind({ put }, spec, annotations = {}) {
  const claim = put(storage.claims, 'db', { spec: { volumeName: 'pv' }, status: { phase: 'Bound' } });
  const claimRef = { namespace: 'default', name: 'db', uid: claim.metadata.uid };
  const volume = put(
    storage.volumes,
    'pv',
    { metadata: { finalizers: [localDataFinalizer], annotations }, spec: { claimRef, ...spec } },
    '',
  );
  return { claim, volume };
}

test('a pod waits for its ConfigMap, follows it, and keeps the files when it is deleted', () => {
  const world = createVolumesWorld();
  const web = world.startPod([config]);
  assert.equal(
    [web.ready, world.events],
    [0, ['FailedMount: MountVolume.SetUp failed for volume "config" : configmap "app" not found']],
  );
  world.put(resources.configMaps, 'app', { data: { a: '1' } });
  assert.equal([web.ready, web.read('config/a')], [1, '1']);
  const map = world.put(resources.configMaps, 'app', { data: {}, binaryData: { b: btoa('2') } });
  world.put(resources.configMaps, 'unrelated');
  world.remove(resources.configMaps, map);
  world.run(120);
  assert.equal([web.ready, web.read('config/a'), web.read('config/b'), world.calls.length], [1, undefined, '2', 2]);
  assert.equal(web.create(), [
    { source: `/pods/${web.pod.metadata.uid}/config`, target: '/config', readOnly: true, relabel: true },
  ]);
});

test('the last change wins, however slow and unreliable the disk is', () => {
  const world = createVolumesWorld();
  const web = world.startPod([config]);
  for (let round = 0; round < 30; round += 1) {
    Object.assign(world.faults, { failure: 500, delayMs: round });
    for (const a of ['x', 'y', 'x']) world.put(resources.configMaps, 'app', { data: { a } });
    world.faults.failure = 0;
    world.run(40);
    assert.is(web.read('config/a'), 'x');
  }
});

test('items pick keys, paths and modes; only an optional source may lack them', () => {
  const world = createVolumesWorld();
  world.put(resources.secrets, 'tls', { data: { key: 'aw==', crt: 'Yw==', other: '' } });
  const items = [
    { key: 'key', path: './a//key', mode: 0o400 },
    { key: 'crt', path: 'crt' },
    { key: 'toString', path: 'x' },
  ];
  const secret = { secretName: 'tls', defaultMode: 0o440, items };
  world.startPod([
    { name: 'lenient', secret: { ...secret, optional: true } },
    { name: 'strict', secret },
  ]);
  const [{ source }] = world.calls;
  assert.equal(
    [source.memory, source.files.map(({ path, mode }) => [path, mode])],
    [
      true,
      [
        ['a/key', 0o400],
        ['crt', 0o440],
      ],
    ],
  );
  assert.match(world.events[0], '"strict" : references non-existent secret key: toString');
});

test('downward API files follow the labels', () => {
  const world = createVolumesWorld();
  const web = world.startPod([
    {
      name: 'info',
      downwardAPI: {
        items: [
          { path: 'labels', fieldRef: { fieldPath: 'metadata.labels' } },
          { path: 'zone', fieldRef: { fieldPath: "metadata.labels['zone']" } },
          { path: 'cpu', resourceFieldRef: { containerName: 'app', resource: 'limits.cpu', divisor: '1m' } },
        ],
      },
    },
  ]);
  world.put(resources.pods, 'web', { metadata: { labels: { zone: 'east', app: 'web' } } });
  assert.equal(
    ['labels', 'zone', 'cpu'].map((name) => web.read(`info/${name}`)),
    ['app="web"\nzone="east"', 'east', '2000'],
  );
});

test('a token is bound to its pod, and renewed by age, key and clock without a quorum', () => {
  const world = createVolumesWorld();
  newKeys(world);
  world.put(resources.serviceAccounts, 'default');
  world.faults.quorum = false;
  const web = world.startPod([tokenVolume('vault')]);
  const token = () => parseToken(web.read('vault/token'));
  const first = token();
  assert.equal(
    [first.claims.aud, first.claims['kubernetes.io'].pod],
    [['vault'], { name: 'web', uid: web.pod.metadata.uid }],
  );
  world.run(470);
  assert.is(token().text, first.text);
  world.run(80);
  assert.ok(token().claims.exp >= first.claims.exp + 480);
  assert.is(newKeys(world).keys[0].kid, token().kid);
  world.faults.wallSkewMs = -3_600_000;
  world.run(61);
  assert.ok(token().claims.nbf < first.claims.nbf);
});

test('a pod runs before its account exists, and gets a token only if the account allows it', () => {
  const world = createVolumesWorld();
  newKeys(world);
  const web = world.startPod([tokenVolume('kube-api-access-x')], { serviceAccountName: 'late' });
  assert.equal([web.ready, web.create()[0].optional], [1, true]);
  assert.match(world.events[0], 'serviceaccount "late" not found');
  for (const automountServiceAccountToken of [false, true]) {
    world.put(resources.serviceAccounts, 'late', { automountServiceAccountToken });
    assert.is(web.read('kube-api-access-x/token') !== undefined, automountServiceAccountToken);
  }
});

test('without the port, only the automatic token is left out', () => {
  const world = createVolumesWorld({ volumes: undefined });
  assert.equal(
    [world.startPod([tokenVolume('kube-api-access-x')]).ready, world.startPod([scratch], {}, 'b').ready],
    [1, 0],
  );
  assert.match(world.events[0], 'this peer has no volumes port');
});

test('subPathExpr is expanded and checked; a volume that nothing mounts is not awaited', () => {
  const volumeMounts = [{ name: 'scratch', mountPath: 'logs/', subPathExpr: '$(DIR)/x' }];
  const web = createVolumesWorld().startPod([scratch, config], { container: { volumeMounts } });
  assert.equal([web.ready, web.create()], [1, 'missing value for DIR']);
  assert.match(web.create([{ name: 'DIR', value: '..' }]), "must not contain '..'");
  assert.equal(web.create([{ name: 'DIR', value: 'a' }]), [
    { source: `/pods/${web.pod.metadata.uid}/scratch/a/x`, target: '/logs', readOnly: false, relabel: true },
  ]);
});

test("/etc/hosts follows the pod's address, and a container may bring its own resolv.conf", () => {
  const world = createVolumesWorld({
    dns: { address: () => '10.244.0.1', hostFiles: () => ({ hosts: '', resolvConf: '' }) },
  });
  const web = world.startPod([scratch], {
    container: { volumeMounts: [{ name: 'scratch', mountPath: '/etc/resolv.conf' }] },
  });
  assert.equal(
    web.create().map(({ target, optional }) => [target, optional]),
    [
      ['/etc/resolv.conf', undefined],
      ['/etc/hosts', true],
    ],
  );
  web.create([], '10.244.0.9');
  assert.match(web.read('.etc/hosts'), '10.244.0.9\tweb');
});

test('a claim is mounted only if its volume is its own and is on this node', () => {
  const elsewhere = { required: { nodeSelectorTerms: [{ matchExpressions: [{ key: 'disk', operator: 'Exists' }] }] } };
  const cases = [
    [localOn('node-1'), '/volumes/pvc-1'],
    [{ nfs: { server: 'nas', path: '/db' } }, '/nfs/nas/db'],
    [{ local: { path: '/mnt/ssd' } }, '/host/mnt/ssd'],
    [localOn('node-2'), 'does not match this node'],
    [{ local: { path: '/mnt/ssd' }, nodeAffinity: elsewhere }, 'does not match this node'],
    [{ ...localOn('node-1'), claimRef: { uid: 'other' } }, 'is bound to another claim'],
    [{ iscsi: {} }, 'use a local, hostPath or nfs volume'],
  ];
  for (const [spec, expected] of cases) {
    const world = createVolumesWorld();
    bind(world, spec);
    const result = world.startPod([data]).create();
    assert.match(result[0].source ?? result, expected);
  }
  const world = createVolumesWorld();
  world.put(storage.claims, 'web-tmp', { spec: {} });
  assert.match(world.startPod([{ name: 'tmp', ephemeral: {} }]).create(), 'pod is not owner');
});

test('a claim is set up under the name that a kubelet gives it', () => {
  const cases = [
    [localOn('node-1'), 'pv/mount'],
    [{ nfs: { server: 'nas', path: '/db' } }, 'pv'],
    [{ local: { path: '/mnt/ssd' } }, 'pv'],
    [{ hostPath: { path: '/mnt/ssd' } }, undefined],
  ];
  for (const [spec, alias] of cases) {
    const world = createVolumesWorld();
    bind(world, spec);
    world.startPod([data]);
    assert.is(world.calls.find(({ name }) => name === 'data').alias, alias);
  }
});

test("a local volume's node is told how to mount it if it is a device, which only a writer may format", () => {
  for (const readOnly of [false, true]) {
    const world = createVolumesWorld();
    const { volume } = bind(world, { local: { path: '/dev/sdb', fsType: 'xfs' }, mountOptions: ['noatime'] });
    world.startPod([{ ...data, persistentVolumeClaim: { ...data.persistentVolumeClaim, readOnly } }]);
    assert.equal(world.calls.find(({ name }) => name === 'data').source.filesystem, {
      volumeUid: volume.metadata.uid,
      type: 'xfs',
      options: ['noatime'],
      mayFormat: !readOnly,
    });
  }
});

const provisioned = { 'pv.kubernetes.io/provisioned-by': localProvisioner };

test('a new volume is recorded before its pod starts, and is never created again', () => {
  const world = createVolumesWorld();
  const { volume } = bind(world, localOn('node-1'), { ...provisioned, 'shoal.dev/data': 'pending' });
  world.faults.quorum = false;
  const first = world.startPod([data]);
  assert.is(first.ready, 0);
  world.faults.quorum = true;
  world.run(2);
  assert.equal(
    [first.ready, world.stored(storage.volumes, volume).metadata.annotations['shoal.dev/data']],
    [1, 'created'],
  );

  world.storage.files.delete('/volumes/pvc-1');
  assert.match(first.create(), "the volume's data is missing");
  world.restart();
  const second = world.startPod([data], {}, 'second');
  world.run(60);
  assert.equal([second.ready, world.storage.files.has('/volumes/pvc-1')], [0, false]);
  assert.match(world.events.at(-1), /^FailedMount: .* data is missing/);
  world.storage.files.set('/volumes/pvc-1', null);
  world.run(31);
  assert.is(second.ready, 1);
});

test("an earlier release's volume is new to no pod, and a pending one only to a pod that has never run", () => {
  const volume = (annotations) => ({
    metadata: { annotations: { ...provisioned, ...annotations }, creationTimestamp: '2026-01-02' },
  });
  const pod = (creationTimestamp, containerID) => ({
    metadata: { creationTimestamp },
    status: { containerStatuses: [{ containerID }] },
  });
  const pods = [pod('2026-01-01'), pod('2026-01-01', 'docker://1'), pod('2026-01-03')];
  const verdicts = (annotations) => pods.map((each) => isUnused(volume(annotations), each));
  assert.equal(verdicts({}), [false, false, false]);
  assert.equal(verdicts({ 'shoal.dev/data': 'pending' }), [true, false, true]);
});

test('a local claim whose node is gone is a problem', () => {
  const world = createVolumesWorld();
  bind(world, localOn('node-9'));
  assert.match(volumeProblems(world.services.state())[0].message, 'claim default/db has its only copy on node-9');
});

test('a local volume is reported as missing while its directory is gone, but not before its first use', () => {
  const world = createVolumesWorld();
  const { files } = world.storage;
  world.put(resources.nodes, 'node-1', { status: { conditions: [{ type: 'Ready', status: 'True' }] } }, '');
  function isMissing() {
    for (const seconds of [31, 1]) world.run(seconds);
    return volumeProblems(world.services.state()).some(({ message }) => message.includes('db is missing on node-1'));
  }
  bind(world, localOn('node-1'));
  assert.is(isMissing(), false);
  world.startPod([data]);
  assert.is(isMissing(), false);
  const directory = files.get('/volumes/pvc-1');
  files.delete('/volumes/pvc-1');
  assert.is(isMissing(), true);
  files.set('/volumes/pvc-1', directory);
  assert.is(isMissing(), false);
});

test('a claim that holds more than its size is named until it fits again', () => {
  const world = createVolumesWorld(),
    state = world.services.state();
  bind(world, { ...localOn('node-1'), capacity: { storage: '1Mi' } });
  world.startPod([data]);
  world.storage.files.set('/volumes/pvc-1/file', 'x'.repeat(3 * 2 ** 20));
  for (const seconds of [31, 1]) world.run(seconds);
  assert.match(claimProblems(state)[0].message, 'Claim default/db holds 3Mi on node-1, more than its size of 1Mi.');
  assert.equal(
    list(state, resources.events).map(({ reason, involvedObject }) => [reason, involvedObject.name]),
    [['VolumeOverCapacity', 'db']],
  );
  world.storage.files.delete('/volumes/pvc-1/file');
  world.run(31);
  assert.equal(claimProblems(state), []);
});

test("a pod's generated files are bounded, unless the node lifts the limits", () => {
  const items = (count) => Array.from({ length: count }, (_, at) => ({ key: 'key', path: `copy-${at}` }));
  const secret = (count, name = 'secret') => ({ name, secret: { secretName: 'app', items: items(count) } });
  const small = { container: { resources: { limits: { memory: '4Mi' } } } };
  const cases = [
    [[secret(3)], small, undefined, null],
    [[secret(3), secret(3, 'more')], small, undefined, 'more than its memory limit of 4Mi'],
    [[secret(60)], {}, undefined, 'would take 42Mi, and this node allows 32Mi'],
    [[{ name: 'config', configMap: { name: 'app', items: items(60) } }], {}, undefined, '--pod-volume-files-max'],
    [
      [
        {
          name: 'fields',
          downwardAPI: { items: items(9_000).map(({ path }) => ({ path, fieldRef: { fieldPath: 'metadata.name' } })) },
        },
      ],
      {},
      undefined,
      'allows 32Mi',
    ],
    [[secret(6)], small, 0, null],
  ];
  for (const [volumes, spec, podVolumeFilesMax, refusal] of cases) {
    const world = createVolumesWorld({}, { podVolumeFilesMax }),
      key = 'x'.repeat(700 * 1024);
    world.put(resources.secrets, 'app', { data: { key: btoa(key) } });
    world.put(resources.configMaps, 'app', { data: { key } });
    assert.is(world.startPod(volumes, spec).ready, refusal === null ? 1 : 0);
    if (refusal !== null) assert.match(world.events[0], refusal);
  }
});

test('whatever is mounted inside a volume of files gets a mount point there', () => {
  const world = createVolumesWorld();
  world.put(resources.configMaps, 'app', { data: { key: 'value' } });
  const volumeMounts = [
    { name: 'config', mountPath: '/c' },
    { name: 'scratch', mountPath: '/c/d', subPath: 'd' },
    { name: 'scratch', mountPath: '/c/e/f' },
    { name: 'config', mountPath: '/c/d/key', subPath: 'key' },
    { name: 'scratch', mountPath: '/cc' },
  ];
  world.startPod([config, scratch], { container: { volumeMounts } }).create();
  assert.equal(
    world.calls
      .filter(({ call }) => call === 'mount-point')
      .map(({ path }) => path)
      .sort(),
    ['d', 'e/f'],
  );
});

test('the sweep removes what a failed tear-down or an earlier run left', () => {
  const world = createVolumesWorld();
  const [failed, kept] = ['a', 'b', 'c'].map((name) => world.startPod([scratch], {}, name).pod.metadata.uid);
  const sweep = () => {
    world.manager().sweep((uid) => uid === kept);
    world.run();
    return world.storage.pods();
  };
  assert.is(sweep().length, 3);
  world.faults.failure = 1_000;
  world.manager().tearDown(failed, () => {
    world.faults.failure = 0;
  });
  world.run();
  assert.equal([sweep().length, world.events], [2, ['FailedUnmount: input/output error']]);
  world.restart();
  assert.equal(sweep(), [kept]);
});

test("a claim's data is deleted only once it is released under Delete, and the log confirms that", () => {
  const world = createVolumesWorld();
  const { claim, volume } = bind(world, localOn('node-1'));
  world.startPod([data]);
  function survives(persistentVolumeReclaimPolicy, node = 'node-1') {
    const spec = { ...volume.spec, ...localOn(node), persistentVolumeReclaimPolicy };
    world.put(storage.volumes, 'pv', { spec, status: { phase: 'Released' } }, '');
    world.run(60);
    return world.storage.files.has('/volumes/pvc-1');
  }
  assert.ok(survives('Delete'), 'the claim still exists');
  assert.ok(survives('Retain'));
  world.remove(storage.claims, claim);
  assert.ok(survives('Delete', 'node-2'));
  assert.ok(survives('Retain'));
  world.faults.quorum = false;
  assert.ok(survives('Delete'), 'the state may be stale');
  world.restart();
  world.faults.quorum = true;
  assert.not.ok(survives('Delete'));
  assert.equal(world.stored(storage.volumes, volume).metadata.finalizers, []);
});

test.run();
