// `shoal restore --namespace` in place, against a simulated cluster, with a kill at each step. The backup has version 1
// of an application with four claims. Version 2 runs now, and one of the claims has been deleted.

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { volumeTaskLimits } from '../../../cluster/limits/volume-tasks.ts';
import { get, list } from '../../../cluster/state/query.ts';
import { decodeState, encodeState } from '../../../cluster/state/snapshot.ts';
import { groupedTasks } from '../../../cluster/state/backups/volume-tasks.ts';
import { restoreInto } from '../../../runtime/admin/backup/namespace-restore.ts';
import { openReleases } from '../../../runtime/admin/deploy/releases/release-store.ts';
import * as releases from '../../../runtime/admin/deploy/releases/releases.ts';
import { patient } from '../../../runtime/client/requests.ts';
import { fileTools, repository, snapshot, tasks } from './file-tools.ts';
import { claims, claimSpec, sets, workload } from './replicated.ts';
import { accepted, calmPlan, createScene, deploymentsPath, isReady } from '../world.ts';
import { beforeAll } from '../../before-all.ts';

const classes = { uploads: 'local', thumbs: 'local', 'data-db-0': 'replicated', 'data-db-1': 'replicated' };
const names = Object.keys(classes);
const { log } = console;
const { pollMs } = volumeTaskLimits;
// Simulated time passes with each poll instead.
beforeAll(test, () => void ((volumeTaskLimits.pollMs = 0), (console.log = () => {})));
test.after(() => void ((volumeTaskLimits.pollMs = pollMs), (console.log = log)));

function specOf(app, version, node, mounted) {
  const volumes = mounted
    .filter((name) => name in classes)
    .map((name) => ({ name, persistentVolumeClaim: { claimName: name } }));
  const volumeMounts = mounted.map((name) => ({ name, mountPath: `/${name}` }));
  const containers = [{ name: app, image: `shoal/app:${version}`, volumeMounts }];
  const spec = { ...workload(node, volumes).template.spec, containers };
  return { selector: { matchLabels: { app } }, template: { metadata: { labels: { app } }, spec } };
}

function shop() {
  const tools = fileTools();
  const scene = createScene(calmPlan(1, 3), { volumeTasks: tools.open });
  const state = () => scene.world.checker.history.state;
  const claim = (name) => get(state(), `core/persistentvolumeclaims/default/${name}`);
  const pods = () => list(state(), 'core/pods', 'default');
  const versionOf = (pod) => Number(pod.spec.containers[0].image.at(-1));
  const runs = (version, count) =>
    scene.until(
      `version ${version}`,
      () => pods().filter((pod) => isReady(pod) && versionOf(pod) === version).length === count,
      120_000,
    );
  const web = (version) => specOf('web', version, 2, ['uploads', 'thumbs']);
  const db = (version, replicas) => ({ ...specOf('db', version, 3, ['data']), replicas });
  const create = (path, name, spec) => accepted(scene.call(1, 'POST', path, { metadata: { name }, spec }), 201);
  scene.form();
  for (const name of names) create(claims, name, claimSpec(classes[name]));
  scene.pass(1_000);
  create(deploymentsPath, 'web', web(1));
  create(sets, 'db', { ...db(1, 2), volumeClaimTemplates: [{ metadata: { name: 'data' }, spec: claimSpec() }] });
  runs(1, 3);
  const saved = names.map((name) => ({
    namespace: 'default',
    name,
    snapshot: { ...snapshot, layout: { inodes: 99 } },
  }));
  const contents = { repository, claims: saved };
  const opened = {
    title: 'Backup 1',
    backup: { state: decodeState(encodeState(state())), contents },
    contents,
    lost: [],
  };
  accepted(scene.call(1, 'PATCH', `${deploymentsPath}/web`, { spec: web(2) }), 200);
  accepted(scene.call(1, 'PATCH', `${sets}/db`, { spec: db(2, 1) }), 200);
  accepted(scene.call(1, 'DELETE', `${claims}/data-db-1`), 200);
  runs(2, 2);
  scene.until('the deletion', () => claim('data-db-1') === null && pods().length === 2, 30_000);

  const restored = () => names.filter((name) => tools.filled.has(claim(name)?.spec.volumeName)).length;
  const mixes = new Set();
  scene.world.checker.onCommit(() => {
    const count = restored();
    if (count % names.length !== 0) mixes.add(`${count} claims are restored`);
    for (const pod of pods().filter(({ status }) => status.phase === 'Running'))
      if (versionOf(pod) !== (count === 0 ? 2 : 1)) mixes.add(`${pod.metadata.name} runs on the other version's data`);
  });

  /** `answered` hears of each request before the command does. If it returns "kill", the command never goes on. */
  function restore(answered = () => {}, change = {}) {
    const ended = Promise.withResolvers();
    const endMs = scene.nowMs() + 240_000;
    async function send(method, url, body) {
      const [path, query] = url.split('?');
      if (path.endsWith('/volumes')) scene.pass(250);
      assert.ok(scene.nowMs() < endMs, 'the restore hangs');
      const { number } = scene.world.machines.findLast(({ life }) => life);
      const { status, object } = scene.call(number, method, path, body, query);
      if (answered(`${method} ${url}`, body) !== 'kill') return { status, body: JSON.stringify(object) };
      ended.resolve('killed');
      return new Promise(() => {});
    }
    const client = patient({
      send: (...request) => send(...request).catch((error) => new Promise(() => ended.reject(error))),
    });
    const plan = { client, opened: { ...opened, ...change }, source: 'default', target: 'default' };
    return Promise.race([ended.promise, restoreInto({ ...plan, print: console.log }, async () => {})]);
  }

  function has(which) {
    if (which === 'new') runs(1, 3);
    else runs(2, 2);
    assert.equal([restored(), ...mixes], [which === 'new' ? names.length : 0]);
  }
  return { ...scene, tools, state, claim, opened, restore, has, group: () => groupedTasks(state()) };
}

const failureOf = (promise) =>
  promise.then(
    () => 'it succeeded',
    ({ message }) => message,
  );
const killAt = (text) => (request, body) => request.endsWith(text) && !body?.dryRun && 'kill';

test('the command is killed after each of its writes in turn, and finishes when it is run again', async () => {
  const scene = shop();
  const old = scene.claim('uploads').spec.volumeName;
  const seen = new Set();
  function killAtNewWrite(request, body) {
    if (/^GET|dryRun/.test(request) || body?.dryRun || seen.has(request)) return null;
    seen.add(request);
    return 'kill';
  }
  while (!seen.has('POST /shoal/v1/volumes/open')) {
    assert.is(await scene.restore(killAtNewWrite), 'killed');
    scene.pass(seen.size === 1 ? 30_000 : 3_000);
    if (seen.size === 1) scene.has('old');
  }
  const openedMs = scene.nowMs();
  scene.has('new');
  assert.ok(scene.nowMs() - openedMs < 5_000, 'no pod waits out its back-off');
  assert.is(scene.tools.filled.size, names.length, 'nothing is downloaded twice');
  assert.is(get(scene.state(), `core/persistentvolumes//${old}`).spec.persistentVolumeReclaimPolicy, 'Retain');
  assert.is(scene.claim('data-db-1').status.phase, 'Bound');
});

test("it doesn't wait for a Job that is itself waiting for the deleted claim", async () => {
  const scene = shop();
  const { template } = specOf('report', 1, 3, ['data-db-1']);
  const spec = { template: { ...template, spec: { ...template.spec, restartPolicy: 'Never' } } };
  accepted(
    scene.call(1, 'POST', '/apis/batch/v1/namespaces/default/jobs', { metadata: { name: 'report' }, spec }),
    201,
  );
  await scene.restore();
  assert.ok(scene.tools.filled.has(scene.claim('data-db-1').spec.volumeName));
});

const steps = {
  'it begins': (scene) => scene.group().length > 0,
  'some volumes are filled': (scene) => scene.tools.filled.size > 1,
  'all volumes are filled': (scene) => scene.tools.filled.size === names.length,
  'the pods stop': (scene) => scene.group()[0]?.phase === 'stopping',
  'the claims have switched': (scene) => scene.group()[0]?.phase === 'holding',
};

for (const [index, [step, hasReached]] of Object.entries(steps).entries()) {
  for (const [peer, victim] of [
    [1, 'the leader'],
    [2, "the local claims' node"],
    [3, "the database's node"],
  ]) {
    // The others add a minute.
    if (process.env.SHOAL_ALL_KILLS === undefined && peer !== [0, 2, 0, 3, 1][index]) continue;
    test(`${victim} is lost when ${step}`, async () => {
      const scene = shop();
      // Once they have switched, local claims depend on their node again.
      const forMs = peer === 2 && step.endsWith('switched') ? 30_000 : 3_600_000;
      let isLost = false;
      await scene.restore(() => {
        if (isLost || !hasReached(scene)) return;
        isLost = true;
        scene.strike({ kind: 'power', peers: [peer], forMs });
      });
      assert.ok(isLost);
      scene.has('new');
    });
  }
}

test('a restore that is refused, fails or is cancelled leaves no mix', async () => {
  const scene = shop();
  assert.match(await failureOf(scene.restore(undefined, { lost: ['claim default/thumbs'] })), 'nothing was changed');
  const contents = {
    repository,
    claims: scene.opened.contents.claims.slice(1),
    failed: [{ claim: 'default/uploads' }],
  };
  const incomplete = { contents, backup: { ...scene.opened.backup, contents } };
  assert.match(await failureOf(scene.restore(undefined, incomplete)), 'uploads: this backup failed to save it');
  const renamed = { metadata: { name: 'site' }, spec: specOf('site', 2, 2, ['uploads']) };
  accepted(scene.call(1, 'POST', deploymentsPath, renamed), 201);
  assert.match(await failureOf(scene.restore()), "the backup doesn't have deployments/site,");
  accepted(scene.call(1, 'PATCH', `${deploymentsPath}/site`, { spec: { replicas: 0 } }), 200);
  assert.equal(scene.group(), []);

  const breakLater = () => void (scene.tools.failure = scene.tools.filled.size > 1 ? 'a pack is damaged' : null);
  assert.match(await failureOf(scene.restore(breakLater)), /a pack is damaged.*the namespace is unchanged/);
  assert.match(await failureOf(scene.restore(undefined, { title: 'Backup 2' })), 'is being restored from Backup 1');
  scene.tools.failure = null;
  await scene.restore(killAt('/switch'));
  accepted(scene.call(1, 'DELETE', `${tasks}/${scene.group().at(-1).metadata.name}`), 200);
  scene.until('the new volumes to go', () => list(scene.state(), 'core/persistentvolumeclaims').length === 3, 60_000);
  scene.has('old');

  // The Deployment can't be set back once it has another selector.
  function replaceWeb(request) {
    if (!request.endsWith('/switch')) return;
    accepted(scene.call(1, 'DELETE', `${deploymentsPath}/web`), 200);
    const web = { metadata: { name: 'web' }, spec: specOf('other', 2, 2, ['uploads']) };
    accepted(scene.call(1, 'POST', deploymentsPath, web), 201);
  }
  assert.match(await failureOf(scene.restore(replaceWeb)), /the pods wait until[^]*Deployment web/);
  assert.match(await failureOf(scene.restore()), "can't be set back");
  assert.ok(scene.call(1, 'GET', '/shoal/v1/backup/plan').object.claims.every(({ fate }) => fate === 'skipped'));
  scene.pass(15_000);
  accepted(scene.call(1, 'DELETE', `${deploymentsPath}/web`), 200);
  assert.match(await failureOf(scene.restore(undefined, { contents: null })), 'another restore of namespace default');
  await scene.restore();
  scene.has('new');
  const { volumes } = scene.call(1, 'GET', '/shoal/v1/volumes').object;
  assert.ok(volumes.some(({ formerClaim }) => formerClaim === 'default/uploads'));
});

test('after a backup of 0.7.0, which has no list of releases, its deployment is the current one', async () => {
  const scene = createScene(calmPlan(1, 1));
  scene.form();
  const state = () => scene.world.checker.history.state;
  const maps = '/api/v1/namespaces/default/configmaps';
  const unitsOf = (version) => {
    const workload = { kind: 'Deployment', metadata: { name: 'web' }, spec: specOf('web', version, 1, []) };
    return [{ name: 'web', workload, network: [], secrets: [], after: [] }];
  };
  const data = { project: 'default', history: JSON.stringify({ previous: unitsOf(1), current: unitsOf(2) }) };
  accepted(scene.call(1, 'POST', maps, { metadata: { name: 'shoal-deploy' }, data }), 201);
  const opened = { title: 'Backup 1', backup: { state: decodeState(encodeState(state())) }, lost: [] };

  const api = {
    get: async ({ kind, metadata }) =>
      kind === 'Namespace' ? {} : get(state(), `core/configmaps/default/${metadata.name}`),
    async apply(object) {
      const { status } = scene.call(1, 'PUT', `${maps}/${object.metadata.name}`, object);
      if (status === 404) accepted(scene.call(1, 'POST', maps, object), 201);
      return object;
    },
  };
  const open = () => openReleases(api, 'default', 'default');
  const now = '2027-01-01T00:00:00.000Z';
  for (const version of [3, 4]) {
    const store = await open();
    const begun = releases.deploymentBegun(store.get(), { units: unitsOf(version), migrations: [], now });
    await store.save(releases.operationSucceeded(begun, { now }));
  }
  async function currentAndPrevious() {
    const all = (await open()).get();
    const imageOf = (number) =>
      releases.releaseAt(all, number).units[0].workload.spec.template.spec.containers[0].image;
    return [all.current, all.previous].map(imageOf);
  }
  assert.equal(await currentAndPrevious(), ['shoal/app:4', 'shoal/app:3']);

  async function send(method, url, body) {
    const [path, query] = url.split('?');
    const { status, object } = scene.call(1, method, path, body, query);
    return { status, body: JSON.stringify(object) };
  }
  const restore = { client: patient({ send }), opened, source: 'default', target: 'default', print: console.log };
  await restoreInto(restore, async () => {});
  assert.equal(await currentAndPrevious(), ['shoal/app:2', 'shoal/app:1']);
});

test.run();
