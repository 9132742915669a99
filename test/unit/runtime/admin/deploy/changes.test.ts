// Second deployments: which data each service sees after an edit, what the plan says, and what needs consent.

import { mkdirSync, mkdtempSync, realpathSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { sameContent } from '../../../../../cluster/canonical.ts';
import { changesOf } from '../../../../../runtime/admin/deploy/changes/changes.ts';
import { directoryOf } from '../../../../../runtime/admin/deploy/compose/compose-files.ts';
import { namespaceFor } from '../../../../../runtime/admin/deploy/live/history.ts';
import { findIn, workloadsIn } from '../../../../../runtime/admin/deploy/live/installed.ts';
import { dataElsewhere } from '../../../../../runtime/admin/deploy/changes/local-data.ts';
import { partOf } from '../../../../../runtime/admin/deploy/prepare.ts';
import { selectServices } from '../../../../../runtime/admin/deploy/compose/selection.ts';
import { surroundingsOf } from '../../../../../runtime/admin/deploy/surroundings.ts';
import { dataMountsOf } from '../../../../../runtime/admin/deploy/translate/deployed.ts';
import { objectsOf, translate } from '../../../../../runtime/admin/deploy/translate/translate.ts';

const volumesOfImage = { plain: [], db: ['/data'], 'db:2': ['/srv'] };
const named = (source, target = '/data', more = {}) => ({ type: 'volume', source, target, ...more });
const folder = (source, more = {}) => ({ type: 'bind', source, target: '/data', ...more });
const service = (image, ...volumes) => ({ image, volumes });

/** Deploys `services` on top of `from`, the result of an earlier call. */
async function deploy(services, from = { after: [] }, options = {}) {
  const { volumes = {}, directory = '/nowhere/shop', only = Object.keys(services), asBefore = false } = options;
  const project = { name: 'shop', services, volumes },
    installed = from.after;
  const facts = { installed, choice: { className: 'replicated' }, choices: {} };
  const { plan: whole, refusals } = translate(project, {
    ...(await surroundingsOf(
      { directory, allServices: () => [], absolutePaths: () => new Set(['/mnt/media']) },
      project,
      facts,
    )),
    configOf: (name) => ({ volumes: volumesOfImage[services[name].image], ports: [] }),
    isOfRelease04: asBefore,
  });
  assert.equal(refusals, []);
  const plan = partOf(whole, only);
  const isChanged = (workload) =>
    !sameContent(findIn(installed, workload)?.spec.template ?? null, workload.spec.template);
  const changes = changesOf({
    plan,
    whole,
    installed,
    inFile: Object.keys(services),
    restarting: new Set(plan.units.flatMap(({ workload }) => (isChanged(workload) ? workload.metadata.name : []))),
    pods: [],
    before: [],
    inContainers: [],
    prune: false,
    level: 11,
    ...options,
  });
  const written = objectsOf(plan).map((object) => ({
    ...object,
    metadata: { ...object.metadata, ...(asBefore && { annotations: {} }) },
    ...(object.kind === 'Deployment' && { spec: { replicas: 1, ...object.spec } }),
    status: { capacity: object.spec?.resources?.requests },
  }));
  return {
    ...changes,
    after: [...written, ...installed.filter((object) => findIn(written, object) === undefined)],
    actions: changes.steps.map(({ workload, action }) => `${workload} ${action}`),
    stops: (name) => changes.stopFirst.get(name).map(({ metadata }) => metadata.name),
    claims: plan.units.flatMap(({ workload }) => dataMountsOf(workload).map(({ claim }) => claim)),
  };
}

test('ordinary changes ask nothing', async () => {
  const db = service('db', named('data'));
  const first = await deploy({ db, web: service('plain') });
  assert.equal([first.actions, first.risks], [['db starts', 'web starts'], []]);
  const second = await deploy({ db, web: { ...service('plain'), environment: { A: '1' }, scale: 2 } }, first);
  assert.equal([second.actions, second.risks], [['db is unchanged', 'web restarts and goes from 1 to 2 replicas'], []]);
  const third = await deploy({ web: service('plain') }, second, { prune: true });
  assert.equal([third.actions, third.risks], [['web restarts and goes from 2 to 1 replica', 'db is removed'], []]);
});

test('the plan names a change of domain', async () => {
  const site = (domain) => ({ my_web: { ...service('plain'), 'x-shoal': { domain, port: 80 } } });
  const { steps } = await deploy(site('b.example.com'), await deploy(site('a.example.com')));
  assert.equal(steps[0].details, ['it starts serving b.example.com', 'it stops serving a.example.com']);
});

test("an image's volume is kept, by each replica for itself, unless it is scratch space", async () => {
  const first = await deploy({ db: { ...service('db', named('parent', '/')), scale: 2 } });
  assert.equal(first.claims, ['parent', 'db-data', 'parent', 'db-replica-2-data']);
  assert.match(
    first.steps[0].details.join('\n'),
    /limits it to 2Gi.*quorum.*gap in updates[^]*x-shoal.scratch: \[\/data]/,
  );
  const scaled = await deploy({ db: { ...service('db'), scale: 2 } }, await deploy({ db: service('db') }));
  assert.equal([scaled.actions, scaled.risks], [['db is unchanged', 'db-replica-2 starts'], []]);
  const edited = { ...service('db', named('parent', '/')), environment: { A: '1' } };
  const second = await deploy({ db: { ...edited, scale: 2 } }, first);
  assert.equal([second.claims, second.risks], [first.claims, []]);
  assert.match(
    (await deploy({ db: { ...edited, scale: 1 } }, first)).risks.join(),
    /^the volume db-replica-2-data.* left behind/,
  );
  assert.equal((await deploy({ db: { ...service('db'), 'x-shoal': { scratch: ['/data/'] } } })).claims, []);
});

test('an edit that parts a service from its data needs consent', async () => {
  const unnamed = await deploy({ db: service('db') }),
    withName = await deploy({ db: service('plain', named('data')) });
  const left = (claim) => `the volume ${claim}, which db has at /data, would be left behind with its data`,
    empty = (claim, path = '/data') => `db would start on the new, empty volume ${claim} at ${path}`;
  const cases = [
    ['an image that moves its volume', unnamed, { db: service('db:2') }, [empty('db-srv', '/srv'), left('db-data')]],
    ['a renamed service', unnamed, { store: service('db') }, [left('db-data')]],
    ['a renamed volume', withName, { db: service('plain', named('other')) }, [empty('other'), left('data')]],
    ['a dropped mount', withName, { db: service('plain') }, [left('data')]],
    [
      'a part of it',
      withName,
      { db: service('plain', named('data', '/data', { volume: { subpath: 'a' } })) },
      [left('data')],
    ],
    ['a moved mount', withName, { db: service('plain', named('data', '/srv')) }, []],
  ];
  for (const [what, from, services, risks] of cases) assert.equal((await deploy(services, from)).risks, risks, what);
  const down = { after: withName.after.filter(({ kind }) => kind !== 'Deployment') },
    before = workloadsIn(withName.after).map((workload) => ({ workload, network: [] }));
  assert.equal(
    (await deploy({ db: service('plain', named('other')) }, down, { before })).risks,
    [left('data')],
    'after down',
  );
});

test("an image's volume inherits the folder that was mounted there, as in Compose", async () => {
  const outer = service('plain', folder('/nowhere/shop/data'));
  const at = (target) => ({ db: service('db', folder('/nowhere/shop/data/db', { target })), outer });
  const { after } = await deploy(at('/srv'), await deploy(at('/data')));
  assert.equal(
    dataMountsOf(workloadsIn(after)[0]).map(({ target, claim, subPath }) => `${target} ${claim}/${subPath}`),
    ['/srv folder-data/db', '/data folder-data/db'],
  );
});

test('a volume is known by its name in Docker, and a folder by its path', async () => {
  const first = await deploy({ a: service('plain', named('one')) }, undefined, { volumes: { one: { name: 'x' } } });
  const claimsFor = async (key, name) =>
    (await deploy({ a: service('plain', named(key)) }, first, { volumes: { [key]: { name } } })).claims;
  assert.equal(await claimsFor('two', 'x'), ['one']);
  assert.not.equal(await claimsFor('one', 'y'), ['one']);
  const alike = await deploy({ a: service('plain', named('my_data'), named('my-data', '/other')) });
  assert.is(new Set(alike.claims).size, 2);

  const withFolder = await deploy({ a: service('plain', folder('/nowhere/shop/data')) });
  for (const [directory, source] of [
    ['/nowhere/shop/production', '/nowhere/shop/data'],
    ['/nowhere/checkout', '/nowhere/checkout/data'],
  ])
    assert.equal((await deploy({ a: service('plain', folder(source)) }, withFolder, { directory })).claims, [
      'folder-data',
    ]);
  const nested = await deploy({
    a: service('plain', folder('/nowhere/shop/a/b'), folder('/nowhere/shop/a-b', { target: '/b' })),
  });
  assert.is(new Set(nested.claims).size, 2);
});

test("a folder's size is set on its mount, or under its claim's name", async () => {
  const settings = { 'x-shoal': { size: '3Gi' } };
  for (const result of [
    await deploy({ a: service('plain', folder('/nowhere/shop/data', settings)) }),
    await deploy({ a: service('plain', folder('/nowhere/shop/data')) }, undefined, {
      volumes: { 'folder-data': settings },
    }),
  ])
    assert.is(result.after[0].spec.resources.requests.storage, '3Gi');
});

test("a volume's old writer stops first, unless the file asks for both", async () => {
  const on = (volume, more) => service('plain', named(volume, '/data', more));
  const first = await deploy({ a: on('x'), b: on('y') });
  assert.equal((await deploy({ c: on('x'), b: on('y') }, first)).stops('c'), ['a'], 'a rename');
  const swapped = await deploy({ a: on('y'), b: on('x') }, first);
  assert.equal([swapped.stops('a'), swapped.stops('b'), swapped.risks], [['b'], ['a'], []], 'a swap');
  assert.equal((await deploy({ a: on('x'), b: on('y'), c: on('x') }, first)).stops('c'), [], 'they share it');
  assert.equal((await deploy({ c: on('x', { read_only: true }) }, first)).stops('c'), [], 'a reader');

  const partly = await deploy({ a: on('y'), b: on('x') }, first, { only: ['a'] });
  assert.equal([partly.stops('a'), partly.risks[0]], [[], 'a would write to the volume y while b does']);
  const pod = { metadata: { name: 'debug' }, spec: workloadsIn(first.after)[0].spec.template.spec };
  assert.equal((await deploy({ c: on('x'), b: on('y') }, first, { pods: [pod] })).risks, [
    'c would write to the volume x while the pod debug does',
  ]);
});

test("a node's folder stays behind when its service moves", async () => {
  const on = (node) => ({
    app: {
      ...service('plain', folder('/mnt/media')),
      deploy: { placement: { constraints: [`node.hostname == ${node}`] } },
    },
  });
  const first = await deploy(on('one'));
  assert.equal((await deploy(on('one'), first)).risks, []);
  assert.match((await deploy(on('two'), first)).risks.join(), /^\/mnt\/media on one.* left behind/);
});

test('a renamed service takes over its ports', async () => {
  const web = { ...service('plain'), ports: [{ target: 80, published: '8080' }] };
  const { steps } = await deploy({ site: web }, await deploy({ web }));
  assert.equal(steps[1].details, ['it gives up port 8080/TCP']);
});

test('below feature level 12, a replicated volume grows by a restart of all its users', async () => {
  const services = { a: service('plain', named('x')), b: service('plain', named('x')) },
    volumes = { x: { 'x-shoal': { size: '3Gi' } } };
  const first = await deploy(services),
    grown = await deploy(services, first, { volumes });
  assert.equal([grown.actions, grown.stops('a'), grown.growing.length], [['a restarts', 'b restarts'], ['a', 'b'], 1]);
  const partly = await deploy(services, first, { volumes, only: ['a'] });
  assert.equal([partly.actions, partly.growing], [['a is unchanged'], []]);
  assert.match(partly.steps[0].details[0], 'once all its users restart');
});

test('data inside a container of release 0.4.0 must be saved before it is replaced', async () => {
  const services = { db: service('db', named('logs', '/logs')) },
    old = await deploy(services, undefined, { asBefore: true });
  const found = (mayHoldData) => ({ inContainers: [{ workload: 'db', path: '/data', mayHoldData }] });
  const full = await deploy(services, old, found(true));
  assert.equal(full.claims, ['logs', 'db-data'], 'its claim is adopted');
  assert.match(full.refusals.join(), 'shoal compose data import db:/data');
  const imported = {
    after: [...old.after, findIn(full.after, { kind: 'PersistentVolumeClaim', metadata: { name: 'db-data' } })],
  };
  const copied = await deploy(services, imported, found(true)),
    empty = await deploy(services, old, found(false));
  assert.equal([copied.refusals, empty.refusals, empty.risks], [[], [], []]);
  assert.match(copied.risks.join(), 'lose what it has written there since');
  assert.match(
    (await deploy({ web: service('plain') }, old, { ...found(true), prune: true })).risks.join(),
    'only in its container',
  );
  assert.is(workloadsIn(full.after)[0].spec.template.metadata.annotations['shoal.dev/finish-on-success'], undefined);
});

test("the project's folder is the one that Compose takes", async () => {
  const root = realpathSync(mkdtempSync(join(tmpdir(), 'shoal-deploy-'))),
    start = process.cwd();
  try {
    mkdirSync(join(root, 'below'));
    writeFileSync(join(root, 'docker-compose.yml'), '');
    process.chdir(join(root, 'below'));
    const found = (flags, variables = {}) => directoryOf(flags, async (name) => variables[name]);
    assert.is(await found({}), root);
    assert.is(await found({ file: ['/a/c.yaml', '/b/c.yaml'] }, { COMPOSE_FILE: '/c/c.yaml' }), '/a');
    assert.is(
      await found({}, { COMPOSE_FILE: 'p/c.yaml,/b/c.yaml', COMPOSE_PATH_SEPARATOR: ',' }),
      join(root, 'below/p'),
    );
    assert.is(await found({ file: ['/a/c.yaml'], projectDirectory: '..' }), root);
  } finally {
    process.chdir(start);
    rmSync(root, { recursive: true });
  }
});

test('projects whose names differ only in punctuation get different namespaces', async () => {
  const owners = { 'my-shop': 'my_shop' },
    client = { get: async ({ metadata }) => ({ data: { project: owners[metadata.namespace] } }) };
  const second = await namespaceFor(client, 'my-shop');
  assert.equal([await namespaceFor(client, 'my_shop'), second === 'my-shop'], ['my-shop', false]);
  Object.assign(owners, { 'my-shop': undefined, [second]: 'my-shop' });
  assert.is(await namespaceFor(client, 'my-shop'), second, 'also once the first is gone');
});

test('an import is advised for a new volume, but not for one that was deleted in the cluster', async () => {
  const directory = realpathSync(mkdtempSync(join(tmpdir(), 'shoal-stale-')));
  try {
    mkdirSync(join(directory, 'db'));
    writeFileSync(join(directory, 'db/rows'), 'old');
    const { after } = await deploy({ db: service('db', folder(join(directory, 'db'))) }, undefined, { directory });
    const claims = after.filter(({ kind }) => kind === 'PersistentVolumeClaim');
    async function risksWith(history) {
      const client = {
        list: async () => ({ items: [] }),
        get: async () => ({ data: { history: JSON.stringify(history) } }),
      };
      return (await dataElsewhere(client, claims, { project: 'shop', directory })).risks.join();
    }
    assert.match(await risksWith({}), /starts empty.*`shoal compose data import folder-db` brings it$/);
    const current = workloadsIn(after).map((workload) => ({ workload, secrets: [], network: [] }));
    assert.match(await risksWith({ current }), /starts empty.*that copy may be much older$/);
  } finally {
    rmSync(directory, { recursive: true });
  }
});

test('naming a service brings its dependencies and its profile', async () => {
  const active = { db: {}, web: { depends_on: { db: {} } } },
    all = { ...active, tool: { depends_on: { web: {} } }, other: {} };
  const select = (flags) =>
    selectServices({ read: async (profiles) => ({ services: profiles ? all : active }) }, flags);
  const { project, services } = await select({ services: ['tool'], scale: { web: 3 } });
  assert.equal(
    [services, Object.keys(project.services)],
    [
      ['tool', 'web', 'db'],
      ['db', 'web', 'tool'],
    ],
  );
  assert.is(project.services.web.deploy.replicas, 3);
  assert.equal((await select({ services: ['web'], deps: false })).services, ['web']);
  assert.match(
    await select({ services: ['constructor'] }).catch(({ message }) => message),
    'no such service: constructor',
  );
});

test("a deployment's plan notes when all replicas must share a node, and that sticky sessions delay failover", async () => {
  const detailsOf = async (web) => (await deploy({ web: { ...web, scale: 3 } })).steps[0].details.join();
  assert.match(await detailsOf(service('plain', named('data'))), 'all 3 replicas run on one node');
  assert.is(await detailsOf(service('plain')), '');
  const sticky = { domain: 'shop.example.com', port: 80, sticky: true };
  assert.match(await detailsOf({ image: 'plain', 'x-shoal': sticky }), /sticky, so it fails over later/);
});

test.run();
