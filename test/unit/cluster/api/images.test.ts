// The image store's routes, and what the leader and `shoal status` make of the records that they write.

import { createHash } from 'node:crypto';
import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { createImageController } from '../../../../actors/leader/controllers/images/controller.ts';
import { imageProblems } from '../../../../actors/member/status/images/image-problems.ts';
import { handle } from '../../../../cluster/api/handle.ts';
import { objectKey } from '../../../../cluster/ids.ts';
import { keyOf, newborn, resources } from '../../../../cluster/objects/objects.ts';
import { confinedLabel } from '../../../../cluster/objects/records/grants.ts';
import { digestOfBuilds, imageKey } from '../../../../cluster/objects/records/images/stored-images.ts';
import { imageApi, imagesPath, repositoryPath } from '../../../../cluster/protocol/image-store.ts';
import { aliasesIn, imagesIn, pushedImage } from '../../../../cluster/state/images/images.ts';
import { place } from '../../../../cluster/state/indexes.ts';
import { get } from '../../../../cluster/state/query.ts';
import { emptyContents } from '../../../../cluster/state/state.ts';
import { ownSet } from '../../../../cluster/workers/own-set.ts';
import { leaveRefusal } from '../../../../actors/member/dependencies/leaving.ts';

const admin = { name: 'admin', groups: ['system:masters'] },
  app = repositoryPath('docker.io/library/app');
const [one, two] = ['1', '2'].map((digit) => `sha256:${digit.repeat(64)}`);
const buildsOf = (digest) => [{ platform: 'linux/amd64', config: { digest, size: 1 }, layers: [] }];

function world() {
  const state = { ...emptyContents('10.96.0.0/12') },
    context = { nowWallMs: 0, uid: () => 'uid' };
  const write = (ops) => ops.forEach(({ key, object = null }) => place(state, key, object));
  const add = (resource, object) =>
    place(state, keyOf(resource, object), newborn(object, { uid: 'uid', nowWallMs: 0 }));
  function ask(method, path, query = '', { body = {}, user = admin } = {}) {
    const request = {
      method,
      path,
      query,
      user,
      headers: { 'content-type': 'application/json' },
      body: Buffer.from(JSON.stringify(body)),
    };
    const result = handle(request, state, context);
    if (result.type === 'command') write(result.ops);
    return result.response?.status ?? 200;
  }
  function push(digest, copies = ['a']) {
    ask('POST', app, '', { body: { builds: buildsOf(digest), uploadedTo: ['a'] } });
    place(state, imageKey(digest), { ...get(state, imageKey(digest)), copies });
    return ask('POST', app, `digest=${digest}&tag=latest`);
  }
  const runPod = (image) =>
    add(resources.pods, { metadata: { namespace: 'default', name: 'p' }, spec: { containers: [{ image }] } });
  /** Collects images after they have been unchanged for `passedMs`. The wall clock is years ahead. */
  function collect(passedMs) {
    let nowMs = 0;
    const controller = createImageController({ nowMs: () => nowMs });
    for (nowMs of [0, passedMs])
      write(controller.reconcile(state, 'images/untagged', { nowWallMs: 1e13 }).steps.flatMap(({ ops }) => ops));
  }
  for (const name of 'ab') add(resources.nodes, { metadata: { name, annotations: { 'shoal.dev/peer-id': name } } });
  return { state, context, add, ask, push, runPod, collect };
}

test('pushing needs its own right, which can name repositories and gives no access to data', () => {
  const { add, ask } = world(),
    user = { name: 'ci', groups: [] },
    upload = `blob=${one}&size=1`;
  assert.is(ask('POST', app, upload, { user }), 403);
  const rules = [
    {
      apiGroups: ['images.shoal.dev'],
      resources: ['images'],
      verbs: ['create'],
      resourceNames: ['docker.io/library/app'],
    },
  ];
  add(resources.clusterRoles, { metadata: { name: 'r' }, rules });
  add(resources.clusterRoleBindings, {
    metadata: { name: 'r' },
    roleRef: { kind: 'ClusterRole', name: 'r' },
    subjects: [{ kind: 'User', name: 'ci' }],
  });
  assert.is(ask('POST', app, upload, { user }), 200);
  const others = [
    ['POST', repositoryPath('docker.io/library/db')],
    ['DELETE', app],
    ['GET', `${imageApi}blobs/${one}`],
    ['GET', `${imageApi}exports/app`],
  ];
  assert.equal(
    others.map(([method, path]) => ask(method, path, '', { user })),
    [403, 403, 403, 403],
  );
});

test("a confined namespace must upload another namespace's layer, but not a shared one", () => {
  const { state, add, ask, push } = world(6);
  const builds = [{ ...buildsOf(two)[0], layers: [{ digest: one, size: 1 }] }];
  push(one);
  add(resources.namespaces, { metadata: { name: 'shop' } });
  add(resources.namespaces, { metadata: { name: 'ada', labels: { [confinedLabel]: 'ada' } } });
  for (const namespace of ['shop', 'ada', 'ada'])
    ask('POST', repositoryPath('docker.io/library/app', namespace), '', { body: { builds, uploadedTo: [] } });
  const unprovenIn = (namespace) => imagesIn(state).find((image) => image.namespace === namespace).unproven;
  assert.equal([unprovenIn('shop'), unprovenIn('ada')], [undefined, [`${'2'.repeat(64)}-1`]]);
});

test("a layer is held once a node has a copy, and a confined namespace isn't told of another's", () => {
  const { state, context, add, ask } = world();
  const layers = [{ digest: one, size: 7 }];
  const builds = [{ ...buildsOf(two)[0], layers }];
  const pathIn = (namespace) => repositoryPath('docker.io/library/app', namespace);
  function heldFor(namespace) {
    const body = Buffer.from(JSON.stringify({ digests: [one, `sha256:${'3'.repeat(64)}`] }));
    const headers = { 'content-type': 'application/json' };
    const request = { method: 'POST', path: pathIn(namespace), query: 'held', user: admin, headers, body };
    return JSON.parse(handle(request, state, context).response.body).layers;
  }
  for (const name of ['ada', 'bob'])
    add(resources.namespaces, { metadata: { name, labels: { [confinedLabel]: name } } });
  ask('POST', pathIn('ada'), '', { body: { builds, uploadedTo: [] } });
  assert.equal(heldFor(), []);
  const [{ unproven: _, ...image }] = imagesIn(state);
  place(state, imageKey(image.digest), { ...image, copies: ['a'] });
  assert.equal([heldFor(), heldFor('ada'), heldFor('bob')], [layers, layers, []]);
  assert.is(ask('POST', app, 'held', { body: { digests: ['x'] } }), 400);
});

test('bad requests are refused', () => {
  const { ask } = world();
  assert.equal(
    [
      ask('POST', repositoryPath('app'), 'missing'),
      ask('POST', repositoryPath('shoal.dev/hello'), 'missing'),
      ask('POST', app, `blob=${one}&size=-1`),
      ask('POST', app, `digest=${one}&tag=a/b`),
      ask('POST', app, '', { body: { builds: buildsOf('sha256:../x') } }),
    ],
    [400, 400, 400, 400, 400],
  );
});

test('a tag moves only to an image with a copy, and the replaced image stays while a pod names its digest', () => {
  const { state, push, runPod, collect } = world();
  assert.equal([push(one), push(two, []), pushedImage(state, 'app').digest], [200, 409, one]);
  assert.equal(
    [push(two), pushedImage(state, 'docker.io/library/app:latest').digest, pushedImage(state, 'app:1')],
    [200, two, null],
  );
  collect(3_599_000);
  runPod(`app@${one}`);
  collect(3_600_000);
  assert.is(pushedImage(state, `app@${one}`).digest, one);
  runPod('app');
  collect(3_600_000);
  assert.equal([pushedImage(state, `app@${one}`), pushedImage(state, 'app').digest], [null, two]);
});

for (const kind of ['Deployment', 'StatefulSet', 'DaemonSet']) {
  test(`undoing a ${kind}'s rollout brings back the image that its tag stood for, until the next push`, () => {
    const { state, context, ask, push, collect } = world();
    const path = `/apis/apps/v1/namespaces/default/${kind.toLowerCase()}s`,
      key = objectKey(`apps/${kind.toLowerCase()}s`, 'default', 'web'),
      labels = { app: 'web' };
    place(state, objectKey(resources.namespaces, '', 'default'), { metadata: { name: 'default' } });
    const template = () => get(state, key).spec.template,
      image = () => template().spec.containers[0].image;
    function roll(next) {
      context.nowWallMs += 10_000;
      const stored = get(state, key);
      assert.is(
        ask('PUT', `${path}/web`, '', { body: { ...stored, spec: { ...stored.spec, template: next } } }),
        200,
        'the update',
      );
    }
    const restart = () =>
      roll({
        ...template(),
        metadata: { labels, annotations: { ...template().metadata.annotations, at: `${context.nowWallMs}` } },
      });
    const isSet = kind === 'Deployment',
      revisionKey = objectKey(isSet ? 'apps/replicasets' : 'apps/controllerrevisions', 'default', 'web-1');

    push(one);
    const spec = {
      selector: { matchLabels: labels },
      template: { metadata: { labels }, spec: { containers: [{ name: 'c', image: 'app' }] } },
    };
    assert.is(
      ask('POST', path, '', { body: { apiVersion: 'apps/v1', kind, metadata: { name: 'web' }, spec } }),
      200,
      'the creation',
    );
    const first = template(),
      metadata = { namespace: 'default', name: 'web-1', ownerReferences: [{ uid: 'uid', controller: true }] };
    const content = isSet
      ? { kind: 'ReplicaSet', spec: { template: first } }
      : { kind: 'ControllerRevision', data: { spec: { template: first } } };
    place(state, revisionKey, newborn({ metadata, ...content }, { uid: 'revision', nowWallMs: 0 }));
    context.nowWallMs += 10_000;
    push(two);
    restart();
    assert.is(image(), 'app', 'a restart follows the tag');
    collect(7_200_000);
    assert.is(ask('DELETE', app, `digest=${one}`), 409, 'removing the image of a revision');

    roll(first);
    assert.is(image(), `app@${one}`, 'after the undo');
    restart();
    assert.is(image(), `app@${one}`, 'a restart must not return to the image that was undone');
    push(`sha256:${'3'.repeat(64)}`);
    restart();
    assert.is(image(), 'app', 'after the next push');
    assert.equal(Object.keys(template().metadata.annotations), ['at']);
    place(state, revisionKey, null);
    collect(7_200_000);
    assert.is(get(state, imageKey(one)), null, 'the image goes with its last revision');
  });
}

test('the images of a lost node are one problem', () => {
  const { state, push, runPod } = world();
  push(one, ['a', 'b']);
  runPod(`app@${one}`);
  push(two, ['a', 'b']);
  const key = 'core/nodes//b';
  place(state, key, { ...get(state, key), status: { conditions: [{ type: 'Ready', status: 'Unknown' }] } });
  const [{ subject, message }, ...others] = imageProblems(state);
  assert.equal([subject, others], ['node/b', []]);
  assert.match(message, /Bring back b.* 1 more is short of copies/);
});

test('an image that is short of copies is a problem, keeps its last node from leaving, and goes only by force while in use', () => {
  const { state, ask, push, runPod } = world();
  push(one);
  assert.match(imageProblems(state)[0].message, 'Image app:latest has 1 of 2 copies.');
  assert.match(leaveRefusal(state, 'a', { force: true }), 'only reachable copy of image app:latest');
  push(one, ['a', 'b']);
  assert.equal([imageProblems(state), leaveRefusal(state, 'a', {})], [[], null]);
  runPod('app');
  assert.equal(
    [ask('DELETE', app, 'tag=latest'), ask('DELETE', app, 'tag=latest&force'), get(state, imageKey(one))],
    [409, 200, null],
  );
});

test("a pod that pins a registry's digest gets the pushed image, if the manifests prove that it is the same", () => {
  const { state, add, ask, push, collect } = world();
  const digestOf = (text) => `sha256:${createHash('sha256').update(text).digest('hex')}`;
  const [manifest, other] = [one, two].map((digest) => JSON.stringify({ config: { digest } }));
  const index = JSON.stringify({ manifests: [{ digest: digestOf(manifest) }] }),
    pinned = `app:1@${digestOf(index)}`;
  push(one);
  assert.is(ask('POST', app, `digest=${one}&tag=latest`, { body: { manifests: [index, manifest, other, '{'] } }), 200);
  for (const image of [pinned, `app@${digestOf(manifest)}`]) assert.is(pushedImage(state, image)?.digest, one, image);
  for (const image of [`app@${digestOf(other)}`, `db@${digestOf(index)}`])
    assert.is(pushedImage(state, image), null, image);

  const pod = {
    metadata: { namespace: 'default', name: 'p' },
    spec: { nodeName: 'w', containers: [{ image: pinned }] },
  };
  add(resources.pods, pod);
  assert.ok(ownSet(state, 'w', []).get(imageKey(one)), "the pod's worker gets the record");
  push(two);
  collect(1e9);
  assert.is(pushedImage(state, pinned)?.digest, one, 'the pod keeps the image after its tag has moved');
  place(state, keyOf(resources.pods, pod), null);
  collect(1e9);
  push(two);
  assert.equal(aliasesIn(state), []);
});

test("a colleague can't read, move, remove or stand in for others' images, and his go with his namespace", () => {
  const { state, add, ask, push, collect } = world(5),
    user = { name: 'ada', groups: [] };
  const [shop, books] = ['shop', 'books'].map((name) => repositoryPath('docker.io/library/app', name));
  for (const name of ['shop', 'books']) add(resources.namespaces, { metadata: { name } });
  add(resources.clusterRoles, {
    metadata: { name: 'r' },
    rules: [{ apiGroups: [''], resources: ['pods'], verbs: ['*'] }],
  });
  add(resources.roleBindings, {
    metadata: { name: 'r', namespace: 'shop' },
    roleRef: { kind: 'ClusterRole', name: 'r' },
    subjects: [{ kind: 'User', name: 'ada' }],
  });
  push(one);
  const body = { builds: buildsOf(two), uploadedTo: ['a'] };
  const [own, foreign] = ['shop', 'books'].map((name) => digestOfBuilds(body.builds, name));
  ask('POST', books, '', { body });
  for (const [status, ...request] of [
    [403, 'POST', app, ''],
    [403, 'POST', books, ''],
    [403, 'GET', imagesPath('books'), ''],
    [404, 'GET', `${imageApi}namespaces/shop/blobs/${one}`, 'size=1'],
    [404, 'POST', shop, `digest=${foreign}&tag=mine`],
    [404, 'DELETE', shop, `digest=${foreign}`],
    [404, 'DELETE', shop, 'tag=latest'],
    [200, 'POST', shop, ''],
  ])
    assert.is(ask(...request, { user, body }), status, request.join(' '));
  place(state, imageKey(own), { ...get(state, imageKey(own)), copies: ['a'] });
  assert.is(ask('POST', shop, `digest=${own}&tag=latest`, { user }), 200);
  assert.equal([pushedImage(state, 'app').digest, pushedImage(state, `app@${two}`)], [one, null]);

  const left = () =>
    imagesIn(state)
      .map(({ digest }) => digest)
      .sort();
  collect(7_200_000);
  assert.equal(left(), [one, own].sort());
  place(state, objectKey(resources.namespaces, '', 'shop'), null);
  collect(7_200_000);
  collect(7_800_000);
  assert.equal(left(), [one]);
});

test.run();
