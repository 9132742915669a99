// The decisions of a deployment: which image runs, when a rollout has failed, and what goes.

import { mkdirSync, mkdtempSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { pin } from '../../../../../runtime/admin/deploy/images/images.ts';
import { leftoversOf, unusedClaims } from '../../../../../runtime/admin/deploy/changes/leftovers.ts';
import { readLocal } from '../../../../../runtime/admin/deploy/compose/local-files.ts';
import { selectorOf } from '../../../../../runtime/admin/deploy/translate/context.ts';
import { rolloutVerdict, withOldPods } from '../../../../../runtime/admin/deploy/live/verdict.ts';

test('an image is pinned to what the user means by its name', async () => {
  const warnings = [];
  const sources = {
    running: [],
    stored: [],
    pull: false,
    local: async () => null,
    registryDigest: async () => 'registry',
    push: async () => 'pushed',
    warn: (text) => warnings.push(text),
  };
  const offline = { registryDigest: () => Promise.reject(new Error('no route')) },
    running = { running: ['app:1@running'] };
  const local = (isFromRegistry, taggedAtMs = 0) => ({
    local: async () => ({ id: 'id', isFromRegistry, taggedAtMs, digests: isFromRegistry === false ? [] : ['here'] }),
  });
  const inContainerd = (answer) => ({ ...local(undefined), isInRegistry: async () => answer });
  const stored = {
    stored: [{ digest: 'stored', tags: [{ name: 'docker.io/library/app:1', pushedAt: '1970-01-01T00:01:00Z' }] }],
  };
  const cases = [
    ['a build', { build: {} }, stored, '@pushed'],
    ["a registry's", {}, {}, '@registry'],
    ['a tag that has moved since Docker pulled it', {}, local(true), '@here'],
    ['an older pull here', {}, { ...running, ...local(true) }, '@running'],
    ['built on the containerd store', {}, { ...running, ...inContainerd(false) }, '@pushed'],
    ['pulled to the containerd store', {}, { ...running, ...inContainerd(true) }, '@running'],
    ['of unknown origin', {}, { ...running, ...inContainerd(undefined) }, '@running'],
    [
      'a build that a pull has superseded',
      {},
      { ...running, ...local(false), superseded: { 'app:1': 'id' } },
      '@running',
    ],
    ['pushed from another computer', {}, { ...running, stored: [{ digest: 'running', tags: [] }] }, '@running'],
    ['a running tag', {}, running, '@running'],
    ['--pull', {}, { ...running, pull: true }, '@registry'],
    ['pull_policy', { pull_policy: 'always' }, running, '@registry'],
    ['built by hand', {}, { ...running, ...local(false) }, '@pushed'],
    ['pushed by hand', {}, { ...stored, ...local(false, 1_000) }, '@stored'],
    ['built after that push', {}, { ...stored, ...local(false, 90_000) }, '@pushed'],
    ['only here', {}, { ...offline, ...local(true) }, '@pushed'],
    ['a registry that is down, so a node is asked', {}, { ...offline, ...running, ...local(true), pull: true }, ''],
    ['nowhere', {}, offline, ''],
  ];
  for (const [what, service, changes, digest] of cases)
    assert.is(await pin('app:1', service, { ...sources, ...changes }), `app:1${digest}`, what);
  assert.is(warnings.length, 1, 'only the tag that has moved');
  assert.is(await pin('app', {}, { ...sources, running: ['app@running'] }), 'app@running', 'latest');
  assert.is(await pin('app', {}, { ...sources, running: ['app'] }), 'app', 'one that runs without a digest');
});

test('a rollout is judged by its new pods alone', () => {
  const meta = (uid, owner, revision) => ({
    uid,
    generation: 2,
    ownerReferences: [{ uid: owner, controller: true }],
    annotations: { 'deployment.kubernetes.io/revision': revision },
  });
  const deployment = {
    metadata: meta('d', '', '2'),
    spec: {},
    status: { observedGeneration: 2, replicas: 2, updatedReplicas: 1, availableReplicas: 1 },
  };
  const sets = [{ metadata: meta('old', 'd', '1') }, { metadata: meta('new', 'd', '2') }];
  const pod = (set, status) => ({
    metadata: meta('p', set),
    spec: { containers: [{}] },
    status: { containerStatuses: [{ restartCount: 0, ...status }] },
  });
  const crashed = (restartCount, exitCode = 1) => ({
    restartCount,
    state: { waiting: { reason: 'CrashLoopBackOff' } },
    lastState: { terminated: { exitCode } },
  });
  const judge = (...pods) => rolloutVerdict(deployment, sets, pods);
  assert.equal(
    [
      pod('old', crashed(9)),
      pod('new', crashed(1)),
      pod('new', crashed(2)),
      pod('new', { state: { running: {} } }),
      pod('new', { state: { waiting: { reason: 'ErrImagePull' } } }),
    ].map((each) => judge(each).state),
    ['waiting', 'waiting', 'failed', 'unready', 'stuck'],
  );
  assert.match(judge(pod('new', crashed(2, 0))).text, 'set restart: "no"');
  assert.match(judge(pod('new', { ready: true, state: { running: {} } })).text, /its node .* is not ready/);
  const complete = { ...deployment.status, replicas: 1 };
  assert.equal(
    [complete, { ...complete, observedGeneration: 1 }].map(
      (status) => rolloutVerdict({ ...deployment, status }, sets, []).state,
    ),
    ['done', 'waiting'],
  );
});

test('a service may finish, or keep exiting while another has only just started', () => {
  const owned = (uid, owner, name, annotations) => ({
    uid,
    labels: selectorOf(name),
    ownerReferences: [{ uid: owner, controller: true }],
    annotations,
  });
  const deployment = { metadata: owned('d', '', 'app'), spec: {}, status: {} },
    sets = [{ metadata: owned('s', 'd', 'app') }];
  const pod = (status, annotations) => ({
    metadata: owned('p', 's', 'app', annotations),
    spec: { containers: [{}] },
    status,
  });
  const finished = pod({ phase: 'Succeeded' }, { 'shoal.dev/finish-on-success': 'true' });
  assert.equal(rolloutVerdict(deployment, sets, [finished]), { state: 'done', text: 'finished' });
  assert.is(rolloutVerdict(deployment, sets, [finished], { serves: true }).state, 'failed');

  const db = { metadata: owned('q', 'x', 'db'), status: { startTime: '2026-01-01T00:00:00Z' } };
  const stateAfter = (minutes, restarts) => {
    const terminated = { exitCode: 1, finishedAt: `2026-01-01T00:0${minutes}:00Z` };
    const crashed = pod({ containerStatuses: [{ restartCount: 4, state: { terminated } }] });
    return rolloutVerdict(deployment, sets, [crashed, db], { restarts }).state;
  };
  assert.equal([stateAfter(1, true), stateAfter(3, true), stateAfter(1, false)], ['retrying', 'failed', 'failed']);
});

const object = (kind, name, service, spec = {}) => ({
  kind,
  metadata: { name, labels: service === null ? {} : selectorOf(service) },
  spec,
});
const planOf = (image) => ({
  claims: [],
  units: [
    {
      name: 'web',
      workload: object('Deployment', 'web', 'web', { image }),
      network: [],
      secrets: [object('Secret', 'web-env-3', 'web', 'password')],
    },
  ],
});

test("a revision's Secret, a volume and other people's objects are never left over", () => {
  const claim = (name) => ({
    kind: 'PersistentVolumeClaim',
    metadata: { name, labels: { 'app.kubernetes.io/managed-by': 'shoal-deploy' } },
  });
  const installed = [
    ...[1, 2, 3].map((n) => object('Secret', `web-env-${n}`, 'web')),
    object('Ingress', 'web', 'web'),
    object('Deployment', 'gone', 'gone', { secret: 'gone-env', claimName: 'used' }),
    object('Secret', 'gone-env', 'gone'),
    object('Deployment', 'theirs', null),
    claim('used'),
    claim('unused'),
    claim('waiting'),
  ];
  const down = { name: 'db', workload: object('Deployment', 'db', 'db', { claimName: 'waiting' }) };
  const { outdated, departed } = leftoversOf(planOf('v1'), installed, [{ name: 'web-env-2' }]);
  assert.equal(
    outdated.map(({ kind, metadata }) => `${kind} ${metadata.name}`),
    ['Secret web-env-1', 'Ingress web'],
  );
  assert.equal([[...departed.keys()], unusedClaims(installed, [down])], [['gone'], ['unused']]);
});

test("the password's Secret of a service that has left the file stays while its Ingress names it", () => {
  const ingress = object('Ingress', 'admin', 'admin');
  ingress.metadata.annotations = { 'shoal.dev/password': 'admin-password-1' };
  const installed = [ingress, object('Secret', 'admin-password-1', 'admin')];
  assert.equal(leftoversOf(planOf('v1'), installed, []).outdated, []);
});

test('local files are read within bounds, and those of the machine are not', () => {
  const dir = mkdtempSync(join(tmpdir(), 'shoal-deploy-'));
  try {
    mkdirSync(join(dir, 'conf/bin'), { recursive: true });
    writeFileSync(join(dir, 'conf/bin/run'), 'x', { mode: 0o700 });
    writeFileSync(join(dir, 'big'), Buffer.alloc(2 ** 20 + 1));
    const read = (path) => readLocal(join(dir, path), dir);
    assert.equal(
      read('conf').map(({ path, isExecutable }) => [path, isExecutable]),
      [['bin/run', true]],
    );
    assert.equal(read('missing'), []);
    assert.match(read('big'), 'more than 1 MiB');
    symlinkSync('.', join(dir, 'conf/loop'));
    assert.type(read('conf'), 'string', 'a loop of links is refused');
    assert.match(readLocal('/var/run/docker.sock', dir), "one node's engine");
    assert.match(readLocal('/proc/meminfo', dir), 'belongs to one machine');
  } finally {
    rmSync(dir, { recursive: true });
  }
});

test('a rollout is not done while an old pod of its Deployment still runs', () => {
  const stateWith = (set, phase) => {
    const ownerReferences = [{ kind: 'ReplicaSet', name: set, controller: true }];
    const pod = {
      metadata: { deletionTimestamp: '2026-01-01T00:00:00Z', ownerReferences },
      spec: {},
      status: { phase },
    };
    return withOldPods({ state: 'done', text: '' }, { kind: 'Deployment', metadata: { name: 'web' } }, [pod]).state;
  };
  assert.is(stateWith('web-1', 'Running'), 'stopping');
  assert.is(stateWith('web-1', 'Failed'), 'done');
  assert.is(stateWith('web-admin-1', 'Running'), 'done');
});

test.run();
