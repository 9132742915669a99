// Each limit of a grant for previews, against the requests that kubectl would send.

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { networkPlan } from '../../../actors/agents/podnetwork/plan.ts';
import { userNameOf } from '../../../cluster/objects/records/grants.ts';
import { contains } from '../../../cluster/objects/values/ipv4.ts';
import { repositoryPath } from '../../../cluster/protocol/image-store.ts';
import { isOrWasPreview } from '../../../cluster/state/projects/previews.ts';
import { grantAccess, listAccess, revokeAccess } from '../../../runtime/admin/access.ts';
import { createClient } from '../../../sdk/client.ts';
import { refused, sceneWithTokens } from './granting.ts';
import { namespaceBytes, stateLimit } from '../../../cluster/state/capacity.ts';
import { withAt } from '../../../cluster/objects/fields.ts';
import { createIpv6PolicyCompiler } from '../../../actors/agents/podnetwork/policy-ipv6.ts';
import { claim, fixed, ingress, namespace, object, own, pod, policy, refusables, terms } from './preview-limits.ts';
import { imagesIn } from '../../../cluster/state/images/images.ts';

async function cluster(plan) {
  const scene = sceneWithTokens(plan);
  function send(person, { method, path: target, body, contentType = 'application/json' }) {
    const [path, query = ''] = target.split('?');
    const headers = { 'content-type': contentType, ...(person && { 'impersonate-user': userNameOf(person) }) };
    const sent = { response: null };
    scene.world.request(
      1,
      { method, path, query, headers, body: body === undefined ? null : Buffer.from(body) },
      { answer: (answer) => void (sent.response = answer), broken: () => assert.unreachable('the connection broke') },
    );
    return sent;
  }
  function clientOf(person) {
    async function request(given) {
      const sent = send(person, given);
      scene.until('an answer', () => sent.response !== null, 10_000);
      return sent.response;
    }
    return createClient({ request }, 'kubectl');
  }
  const [owner, holder] = [null, 'ci'].map(clientOf);
  const grant = (request, name = 'ci') => grantAccess(owner, { name, ...request }, 600_000);
  const open = (name, client = holder) => client.request('PUT', `/shoal/v1/previews/${name}`);
  const close = (name, client = holder) => client.request('DELETE', `/shoal/v1/previews/${name}`);
  await owner.create(namespace('shop'));
  await grant({ previews: terms });
  await refused(open(own), /peer-1 has no pod network/);
  // A simulated node doesn't report this by itself.
  const node = { apiVersion: 'v1', kind: 'Node', metadata: { name: 'peer-1' } };
  await owner.patch(node, { metadata: { annotations: { 'shoal.dev/lans': '10.0.0.0/24' } } });
  await open(own);
  scene.pass(1_000);
  return { scene, owner, holder, clientOf, send, grant, open, close, state: () => scene.leader().life.peer.state() };
}

test('a grant covers only so many namespaces of its pattern, and only those that it has created', async () => {
  const { scene, owner, holder, clientOf, send, grant, open, close, state } = await cluster();
  for (const name of ['shop', 'shop-pr-', 'books-pr-1', 'shop-pr-A', `shop-pr-${'1'.repeat(41)}`])
    await refused(open(name), /covers only shop-pr-\*/);
  await refused(holder.create(namespace('shop-pr-2')), /cannot create/);
  await owner.create(namespace('shop-pr-manual'));
  await grant({ previews: terms }, 'other');
  await open('shop-pr-other', clientOf('other'));
  for (const name of ['shop-pr-manual', 'shop-pr-other']) {
    await refused(open(name), /not created under your grant/);
    await refused(close(name), /not one of your previews/);
  }
  for (const name of ['shop', 'shop-pr-manual', 'shop-pr-other'])
    await refused(holder.list({ apiVersion: 'v1', kind: 'Secret' }, { namespace: name }), /cannot list/);

  const race = ['a', 'z'].map((name) => send('ci', { method: 'PUT', path: `/shoal/v1/previews/shop-pr-${name}` }));
  scene.pass(1_000);
  assert.equal(race.map(({ response }) => response.status).sort(), [201, 403]);
  await close(own);
  await refused(open('shop-pr-b'), /allows 2 at a time/);
  scene.pass(20_000);
  await open('shop-pr-b');
  assert.equal(
    [own, 'shop-pr-b', 'shop-pr-manual', 'gone'].map((name) => isOrWasPreview(state(), name)),
    [true, true, false, false],
  );

  await refused(grant({ namespaces: ['shop'] }), /either for previews or for a role/);
  await grant({ previews: { previewsMax: 3 } });
  assert.equal((await listAccess(owner))[0].rights, ['3 previews as shop-pr-*']);
  await revokeAccess(owner, 'ci');
  await refused(open('shop-pr-c'), /forbidden/);
  await refused(holder.create(pod('a', {}, {}, 'shop-pr-b')), /cannot create/);
});

test("the holder can't lift a preview's limits, or its expiry", async () => {
  const { owner, holder, grant } = await cluster();
  for (const each of fixed) {
    await refused(holder.patch(each, { metadata: { labels: null, annotations: null } }), /forbidden/);
    await refused(holder.delete(each), /forbidden/);
  }
  await holder.request('DELETE', `/apis/networking.k8s.io/v1/namespaces/${own}/networkpolicies`).catch(() => {});
  assert.ok(await owner.get(policy('shoal-preview')));
  const wider = { metadata: { labels: { 'shoal.dev/boundary': 'preview' } }, spec: { podSelector: {}, ingress: [{}] } };
  await refused(holder.create(policy('wider', wider)), /only an administrator can change its boundary/);
  await owner.create(policy('wider', wider));
  for (const previews of [{ pattern: '*' }, { pattern: 'shoal-*' }, { domains: ['*.com'] }, { memory: '4' }])
    await refused(grant({ previews }), /expected|cluster's own/);
});

test('a preview is confined, and gets only its share of CPU, memory, disk, ports and domains', async () => {
  const { scene, holder, close, state } = await cluster();
  const { spec } = await holder.create(pod('plain'));
  assert.equal(spec.containers[0].resources.limits, { cpu: '250m', 'ephemeral-storage': '34Mi', memory: '128Mi' });
  await holder.create(claim('first', '600Mi'));
  for (const [refusable, pattern] of refusables) await refused(holder.create(refusable), pattern);
  await holder.create(ingress('1.pr.example.com'));

  const blob = (digit, size) => ({ digest: `sha256:${digit.repeat(64)}`, size });
  const push = (size) =>
    holder.request('POST', repositoryPath('docker.io/library/app', own), {
      builds: [{ platform: 'linux/amd64', config: blob('1', 1), layers: [blob('2', size)] }],
      uploadedTo: ['peer-1'],
    });
  await refused(push(2 ** 30), /images of the preview shop-pr-1 would take more than its 1Gi/);
  await push(2 ** 29);
  assert.is(imagesIn(state()).length, 1);
  await close(own);
  scene.until('the removal of its image', () => imagesIn(state()).length === 0, 90_000);
});

test("previews can't fill the cluster's state, or leave volumes beyond their quota", async () => {
  const { scene, owner, holder, state, close } = await cluster();
  const data = { text: 'x'.repeat(1_000_000) };
  async function fill(within) {
    for (let count = 0; count < 20; count++)
      await holder.create(object('v1', 'ConfigMap', `map-${count}`, { data }, within));
  }
  await holder.create(object('v1', 'Secret', 'small'));
  const grow = () => holder.patch(object('v1', 'Secret', 'small'), { stringData: { text: data.text.slice(250_000) } });
  await refused(fill(own), /its objects may take at most 16 MiB/);
  assert.is(Math.ceil(namespaceBytes(state(), own) / 2 ** 20), 16);
  await refused(grow(), /at most 16 MiB/);
  await holder.delete(object('v1', 'ConfigMap', 'map-0'));
  await grow();

  const point = { name: 'a', reason: 'deployment', claims: ['data'] };
  await refused(holder.request('POST', `/shoal/v1/points/${own}/take`, point), /a preview has no restore points/);
  const keeping = { provisioner: 'example.com/disks', reclaimPolicy: 'Retain' };
  await owner.create({ apiVersion: 'storage.k8s.io/v1', kind: 'StorageClass', metadata: { name: 'keep' }, ...keeping });
  await refused(holder.create(withAt(claim('data', '1Mi'), 'spec.storageClassName', 'keep')), /keeps deleted volumes/);
  await close(own);
  scene.pass(20_000);
  assert.is(await owner.get(namespace(own)), null);
});

test("all previews together get a quarter of the state's limit", async () => {
  const { owner, holder, open, state } = await cluster({ setup: { budgetBytes: 2 ** 24 } });
  await open('shop-pr-2');
  const data = { text: 'x'.repeat(Math.round(stateLimit(state()) / 14)) };
  for (const name of ['a', 'b', 'c']) await holder.create(object('v1', 'ConfigMap', name, { data }));
  await refused(
    holder.create(object('v1', 'ConfigMap', 'd', { data }, 'shop-pr-2')),
    /all other previews .* close one/,
  );
  await owner.create(object('v1', 'ConfigMap', 'd', { data }, 'default'));
});

test('a preview and other projects are closed to each other, whatever policies the holder adds', async () => {
  const { scene, owner, holder, state } = await cluster();
  await owner.create(namespace('shoal-ingress'));
  scene.pass(1_000);
  const pods = [pod('web'), pod('db'), pod('db', {}, {}, 'shop'), pod('traefik', {}, {}, 'shoal-ingress')];
  for (const each of pods) await owner.create(each);
  scene.pass(5_000);
  const [web, ...others] = await Promise.all(pods.map((each) => owner.get(each)));
  const addresses = [...others.map(({ status }) => status.podIP), '203.0.113.7', '192.168.1.5'];
  function reach() {
    const rules = networkPlan(state(), 'peer-1').pods.find(({ uid }) => uid === web.metadata.uid);
    const allows = (list, ip) => list.some(({ peers }) => peers.some((range) => contains(range, ip)));
    return [rules.ingress, rules.egress].map((list) => addresses.map((ip) => Number(allows(list, ip))).join(''));
  }
  // Its own database, production's, the ingress, the internet and the LAN.
  assert.equal(reach(), ['10100', '10110']);
  const everything = { podSelector: {}, policyTypes: ['Ingress', 'Egress'], ingress: [{}], egress: [{}] };
  await holder.create(policy('open', { spec: everything }));
  await holder.create(policy('also', { spec: everything, metadata: { labels: { 'shoal.dev/boundary': 'project' } } }));
  assert.equal(reach(), ['10100', '10110']);
  assert.equal(createIpv6PolicyCompiler(state(), new Set())(web).egress, []);
  await holder.patch(policy('open'), { spec: { egress: [{ to: [{ podSelector: {} }] }] } });
  assert.equal(reach(), ['10100', '10000']);
});

test("a preview's writers stop when a local volume outgrows its size, and other projects' go on", async () => {
  const { scene, owner, holder } = await cluster();
  const volumes = [{ name: 'data', persistentVolumeClaim: { claimName: 'data' } }];
  const user = (name, readOnly, within) =>
    pod(name, { volumeMounts: [{ name: 'data', mountPath: '/data', readOnly }] }, { volumes }, within);
  const claims = [own, 'shop'].map((within) => claim('data', '1Mi', { namespace: within }));
  const pods = [user('writer', false), user('reader', true), user('writer', false, 'shop')];
  for (const each of [...claims, ...pods]) await owner.create(each);
  scene.pass(8_000);
  for (const each of claims) {
    const { volumeName } = (await owner.get(each)).spec;
    const { files } = scene.world.machine(1).storage;
    const folder = [...files.keys()].find((path) => path.startsWith('/volumes/') && path.includes(volumeName));
    files.set(`${folder}/upload`, 'x'.repeat(2 ** 21));
  }
  const phases = async () => (await Promise.all(pods.map((each) => owner.get(each)))).map((each) => each?.status.phase);
  scene.pass(6_000);
  assert.equal(await phases(), [undefined, 'Running', 'Running']);
  await refused(holder.create(user('writer', false)), /the volume data holds .* more than its size of 1Mi/);
  await holder.patch(claims[0], { spec: { resources: { requests: { storage: '4Mi' } } } });
  await holder.create(user('writer', false));
  scene.pass(35_000);
  assert.equal(await phases(), ['Running', 'Running', 'Running']);
  await owner.patch(namespace('shop'), { metadata: { labels: { 'shoal.dev/enforce-sizes': 'true' } } });
  scene.pass(4_000);
  assert.equal(await phases(), ['Running', 'Running', undefined]);
});

test('a workload whose next pod a quota would refuse is a problem', async () => {
  const { scene, owner } = await cluster();
  const problems = () =>
    scene
      .leader()
      .life.peer.status()
      .problems.filter(({ reason }) => reason === 'PodsWouldBeRefused');
  const template = { metadata: { labels: { app: 'web' } }, spec: pod('web').spec };
  const spec = { selector: { matchLabels: { app: 'web' } }, template };
  for (const within of [own, 'shop']) await owner.create(object('apps/v1', 'Deployment', 'web', { spec }, within));
  await owner.create(object('v1', 'ResourceQuota', 'share', { spec: { hard: { 'limits.memory': '8Gi' } } }, 'shop'));
  scene.pass(3_000);
  assert.equal(
    problems().map(({ subject }) => subject),
    ['deployment/shop/web'],
  );
  assert.match(problems()[0].message, 'the quota share: must specify limits.memory');
  const limits = [{ type: 'Container', default: { memory: '64Mi' } }];
  await owner.create(object('v1', 'LimitRange', 'defaults', { spec: { limits } }, 'shop'));
  scene.pass(3_000);
  assert.equal(problems(), []);
});

test.run();
