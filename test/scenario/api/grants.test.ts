// What a grant gives, what it keeps from a colleague, and what renewing it changes.

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { userNameOf } from '../../../cluster/objects/records/grants.ts';
import { grantAccess, listAccess } from '../../../runtime/admin/access.ts';
import { createClient } from '../../../sdk/client.ts';
import { credentialProblems } from '../../../actors/member/status/credential-problems.ts';
import { worldEpochMs } from '../../../sim/world/ports/clock.ts';
import { refused, sceneWithTokens } from './granting.ts';

const namespace = (name) => ({ apiVersion: 'v1', kind: 'Namespace', metadata: { name } });
const podSpec = (more = {}, image = 'app:1') => ({ containers: [{ name: 'app', image }], ...more });
const pod = (spec) => ({ apiVersion: 'v1', kind: 'Pod', metadata: { generateName: 'p-', namespace: 'shop' }, spec });
const nodeFiles = podSpec({ volumes: [{ name: 'node', hostPath: { path: '/srv' } }] });
const deployment = (name, spec, replicas = 1) => ({
  apiVersion: 'apps/v1',
  kind: 'Deployment',
  metadata: { name, namespace: 'shop' },
  spec: { replicas, selector: { matchLabels: { name } }, template: { metadata: { labels: { name } }, spec } },
});
const binding = (metadata, role, account) => ({
  apiVersion: 'rbac.authorization.k8s.io/v1',
  kind: 'RoleBinding',
  metadata,
  roleRef: { apiGroup: 'rbac.authorization.k8s.io', kind: 'ClusterRole', name: role },
  subjects: [{ kind: 'ServiceAccount', ...account }],
});

async function cluster() {
  const scene = sceneWithTokens();
  function clientWith(extra) {
    async function request({ method, path: target, body, contentType = 'application/json' }) {
      const [path, query = ''] = target.split('?');
      const headers = { 'content-type': contentType, ...extra };
      let response = null;
      scene.world.request(
        scene.leader().number,
        { method, path, query, headers, body: body === undefined ? null : Buffer.from(body) },
        { answer: (answer) => void (response = answer), broken: () => assert.unreachable('the connection broke') },
      );
      scene.until('an answer', () => response !== null, 10_000);
      return response;
    }
    return createClient({ request }, 'shoal-access');
  }
  const owner = clientWith({});
  for (const name of ['shop', 'books']) await owner.create(namespace(name));
  return {
    scene,
    owner,
    ada: clientWith({ 'impersonate-user': userNameOf('ada') }),
    grant: (request = {}) => grantAccess(owner, { name: 'ada', ...request }, 600_000),
    rights: async () => (await listAccess(owner)).flatMap(({ rights }) => rights).join(', '),
    level: async (name) => (await owner.get(namespace(name))).metadata.labels['pod-security.kubernetes.io/enforce'],
    problems: () =>
      scene
        .leader()
        .life.peer.status()
        .problems.flatMap(({ reason, message }) => (reason === 'GrantNotConfined' ? message : []))
        .join('\n'),
  };
}

test('a grant has to allow GPUs', async () => {
  const { ada, owner, grant } = await cluster();
  const asking = (resource) => ({
    containers: [{ name: 'app', image: 'app:1', resources: { limits: { [resource]: 1 } } }],
  });
  const [sharing, holding] = [asking('shoal.dev/shared-gpu'), asking('nvidia.com/gpu')];
  await owner.create(deployment('model', sharing));
  await refused(grant({ namespaces: ['shop'] }), /Deployment model needs a GPU \(--gpus allows that\)/);
  await grant({ namespaces: ['shop'], gpus: true });
  await grant();
  await ada.create(pod(sharing));
  const withDevice = (name) => {
    const { metadata, ...rest } = pod(sharing);
    const annotations = { 'shoal.dev/gpu-needs': JSON.stringify({ app: { cdi: [name] } }) };
    return { ...rest, metadata: { ...metadata, name: 'cdi', generateName: undefined, annotations } };
  };
  await refused(ada.create(withDevice('example.com/disk=sda')), /forbids a CDI device that is no GPU/);
  await ada.create(withDevice('amd.com/gpu=0'));
  await grant({ gpus: false });
  for (const object of [pod(sharing), pod(holding), deployment('web', sharing)])
    await refused(ada.create(object), /may not use GPUs; an administrator can allow them/);
  await ada.patch(deployment('model', sharing), { spec: { replicas: 0 } });
});

test("an editor's pods and workloads stay within the namespace", async () => {
  const { ada, grant, problems } = await cluster();
  await grant({ namespaces: ['shop'] });
  await ada.create(pod(podSpec()));
  for (const [spec, pattern] of [
    [nodeFiles, /forbids hostPath volumes/],
    [podSpec({ hostNetwork: true }), /forbids host namespaces/],
    [podSpec({ volumes: [{ name: 'v', nfs: { server: 'nas.test', path: '/books' } }] }), /NFS without a claim/],
    ...['4f', 'sha256:4f', 'shoal.dev/loaded:4f'].map((image) => [podSpec({}, image), /image IDs/]),
  ])
    for (const object of [pod(spec), deployment('web', spec)]) await refused(ada.create(object), pattern);
  await refused(ada.patch(namespace('shop'), { metadata: { labels: null } }), /cannot patch/);
  assert.is(problems(), '');
});

test("an editor's claim takes an unbound volume only once that or its class is opened", async () => {
  const { scene, owner, ada, grant } = await cluster();
  const object = (kind, name, spec) => ({ apiVersion: 'v1', kind, metadata: { name }, spec });
  const size = { storage: '1Gi' };
  const ofClass = (name) => ({ storageClassName: name, accessModes: ['ReadWriteOnce'] });
  const volumeOf = (name) =>
    object('PersistentVolume', name, { ...ofClass(name), capacity: size, hostPath: { path: '/srv' } });
  const claimOf = (name, more) => ({
    ...object('PersistentVolumeClaim', name, { ...ofClass(name), resources: { requests: size }, ...more }),
    metadata: { name, namespace: 'shop' },
  });
  const earlier = await owner.create(claimOf('earlier'));
  await grant({ namespaces: ['shop'] });
  await ada.patch(earlier, { metadata: { labels: { edited: 'yes' } } });
  await owner.create(volumeOf('earlier'));
  scene.pass(1_000);
  assert.is((await ada.get(earlier)).status.phase, 'Bound', 'a claim that was already waiting');
  const late = await owner.create({
    apiVersion: 'storage.k8s.io/v1',
    kind: 'StorageClass',
    metadata: { name: 'late' },
    provisioner: 'kubernetes.io/no-provisioner',
    volumeBindingMode: 'WaitForFirstConsumer',
  });
  for (const name of ['matched', 'named', 'late']) {
    const volume = await owner.create(volumeOf(name));
    const claim = await ada.create(claimOf(name, name === 'named' && { volumeName: name }));
    await ada.patch(claim, { metadata: { annotations: null } });
    await ada.create(pod(podSpec({ volumes: [{ name, persistentVolumeClaim: { claimName: name } }] })));
    for (const [names, phase] of [
      [null, 'Pending'],
      ['books', 'Pending'],
      ['books, shop', 'Bound'],
    ]) {
      await owner.patch(name === 'late' ? late : volume, { metadata: { annotations: { 'shoal.dev/open-to': names } } });
      scene.pass(12_000);
      assert.is((await ada.get(claim)).status.phase, phase, `${name}, open to ${names}`);
    }
  }
});

test('a grant that would stop workloads names each once, and changes nothing', async () => {
  const { scene, owner, grant, rights, level, problems } = await cluster();
  for (const each of [
    deployment('agent', nodeFiles),
    deployment('stopped', nodeFiles, 0),
    deployment('web', podSpec()),
  ])
    await owner.create(each);
  scene.pass(3_000);
  await refused(
    grant({ namespaces: ['books', 'shop'] }),
    /workloads:\n  Deployment agent needs hostPath.*\n  Deployment stopped needs .*\nNothing/,
  );
  assert.equal([await rights(), await level('books')], ['', undefined]);
  await grant({ namespaces: ['shop'], confine: false });
  await grant({ namespaces: ['shop', 'books'] });
  assert.equal(
    [await rights(), await level('shop'), await level('books'), problems()],
    ['edit in books, edit in shop (unconfined)', undefined, 'baseline', ''],
  );
});

test('a way out of the namespace refuses a grant, and is a problem if it comes later', async () => {
  const { owner, grant, problems } = await cluster();
  await owner.create(namespace('shoal-ingress'));
  for (const name of ['kube-system', 'shoal-ingress'])
    await refused(grant({ namespaces: [name] }), /part of the cluster/);
  await refused(grant({ role: 'cluster-admin', namespaces: ['shop'] }), /own labels/);
  await grant({ namespaces: ['shop'] });
  await owner.create(binding({ name: 'robot', namespace: 'books' }, 'edit', { name: 'robot', namespace: 'shop' }));
  const way = /ServiceAccount robot has the role edit in books/;
  assert.match(problems(), way);
  await refused(grant({ name: 'bob', namespaces: ['shop'] }), way);
  await grant();
});

test('a renewal changes only what it names', async () => {
  const { scene, owner, grant, rights, level } = await cluster();
  await grant({ role: 'view', namespaces: ['shop', 'books'] });
  assert.equal((await grant()).namespaces, ['shop', 'books']);
  assert.equal([await rights(), await level('shop')], ['view in books, view in shop', undefined]);
  await grant({ namespaces: ['books'] });
  assert.is(await rights(), 'view in books');
  await grant({ role: 'edit' });
  assert.equal([await rights(), await level('books')], ['edit in books', 'baseline']);
  await owner.delete(namespace('books'));
  scene.pass(10_000);
  await refused(grant(), /no role left to renew/);
});

test('a grant of 0.4.0 is renewed as it is, and is a problem until it is confined or accepted', async () => {
  const { owner, ada, grant, level, problems } = await cluster();
  const metadata = { name: 'shoal-access:ada:edit', namespace: 'shop', labels: { 'shoal.dev/access': 'ada' } };
  await owner.apply(binding(metadata, 'edit', { name: 'ada', namespace: 'shoal-access' }));
  await ada.create(deployment('agent', nodeFiles, 0));
  await grant();
  await grant({ role: 'edit', namespaces: ['shop'] });
  assert.is(await level('shop'), undefined);
  assert.match(problems(), 'Run `shoal access grant ada --confine`');
  await grant({ confine: false });
  assert.is(problems(), '');
  await ada.patch(deployment('agent'), { spec: { template: { spec: { volumes: null } } } });
  await grant({ confine: true });
  assert.equal([await level('shop'), problems()], ['baseline', '']);
  await owner.patch(namespace('shop'), { metadata: { labels: { 'shoal.dev/confined': null } } });
  assert.match(problems(), 'its pods are not confined');
});

test('a grant is a problem near its end, without an address, and after its key has gone', async () => {
  const { scene, owner } = await cluster();
  const dayMs = 86_400_000;
  const servers = [{ host: 'first.example', label: 'peer-1' }];
  const grant = (days, more) => grantAccess(owner, { name: 'ada', role: 'view', servers, ...more }, days * dayMs);
  const said = (day = 0, members = 1) =>
    credentialProblems(scene.leader().life.peer.state(), members, worldEpochMs + day * dayMs)
      .map(({ message }) => message)
      .join();
  await grant(7);
  assert.is(said(6), '', 'a brief grant is meant to end');
  await grant(365);
  assert.equal([said(334), said(400)], ['', '']);
  assert.match(said(336), /ada expires at .*`shoal access grant ada`/);
  assert.match(said(0, 3), 'leads only to peer-1');
  await grant(365, { servers: [{ host: 'balancer.example', label: '' }] });
  assert.is(said(0, 3), '');
  await grant(365, { servers: [{ host: '10.0.9.9', label: 'virtual-ip' }] });
  assert.match(said(), 'names no address');

  await grant(365);
  for (let keys = 0; keys < 20 && said() === ''; keys++) await owner.request('POST', '/shoal/v1/rotate-token-keys');
  assert.match(said(), 'is refused since a restore or a rotation');
  const annotations = { 'shoal.dev/access-key': null, 'shoal.dev/access-addresses': null };
  assert.ok((await listAccess(owner))[0].hasEnded);
  const { expiresAt } = await grant(90);
  assert.equal(await listAccess(owner), [{ name: 'ada', expiresAt, rights: ['view in default'] }]);
  await owner.patch(
    { apiVersion: 'v1', kind: 'ServiceAccount', metadata: { name: 'ada', namespace: 'shoal-access' } },
    { metadata: { annotations } },
  );
  assert.match(said(0, 3), 'leads only to peer-1', 'as release 0.5.0 recorded it');
});

test('a kubeconfig that names three nodes at one host leads to all of them', async () => {
  const { owner } = await cluster();
  const names = ['peer-1', 'peer-2', 'peer-3'];
  for (const name of names.slice(1)) {
    const addresses = [{ type: 'InternalIP', address: `127.0.0.${name.at(-1)}` }];
    await owner.request('POST', '/api/v1/nodes', { metadata: { name }, status: { addresses } });
  }
  const servers = ['', ...names].map((label) => ({ host: '127.0.0.1', label }));
  await grantAccess(owner, { name: 'ci', role: 'view', servers }, 86_400_000);
  const { metadata } = await owner.request('GET', '/api/v1/namespaces/shoal-access/serviceaccounts/ci');
  assert.match(metadata.annotations['shoal.dev/access-addresses'], /^[\d.]+,127.0.0.2,127.0.0.3$/);
});

test.run();
