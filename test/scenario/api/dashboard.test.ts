// What peers tell the dashboard, and to whom.

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { podsToBlame } from '../../../cluster/protocol/dashboard.ts';
import { spansOf } from '../../../runtime/dashboard/client/data/spans.ts';
import { database } from '../volumes/replicated.ts';
import { accepted, calmPlan, createScene, deployment, deploymentsPath, isReady } from '../world.ts';

const scene = createScene(calmPlan(1, 3));
const create = (path, object) => accepted(scene.call(1, 'POST', path, object), 201);
const vault = 'namespace=kube-system&name=vault';

function ask(target, { user, peer = 1, of = scene } = {}) {
  const [route, query = ''] = target.split('?');
  const headers = user === undefined ? {} : { 'impersonate-user': user };
  let answer;
  of.world.request(
    peer,
    { method: 'GET', path: `/shoal/v1/dashboard/${route}`, query, headers, body: null },
    {
      answer: (response) => {
        answer = response;
      },
      broken: assert.unreachable,
    },
  );
  of.until(target, () => answer !== undefined, 10_000);
  return { ...answer, json: JSON.parse(answer.body) };
}

function grant(user, verbs) {
  const path = '/apis/rbac.authorization.k8s.io/v1/namespaces/default',
    metadata = { name: user };
  create(`${path}/roles`, { metadata, rules: [{ apiGroups: [''], resources: ['pods'], verbs }] });
  create(`${path}/rolebindings`, {
    metadata,
    roleRef: { kind: 'Role', name: user },
    subjects: [{ kind: 'User', name: user }],
  });
}

test('pods are grouped into applications, with the events of all their parts', () => {
  scene.form();
  for (const name of ['web', 'web-api']) create(deploymentsPath, deployment(name, 2));
  create('/api/v1/namespaces/kube-system/secrets', { metadata: { name: 'vault' }, stringData: { KEY: 'classified' } });
  const containers = [{ name: 'app', image: 'shoal/app:1', envFrom: [{ secretRef: { name: 'vault' } }] }];
  create('/api/v1/namespaces/kube-system/pods', { metadata: { name: 'vault' }, spec: { containers } });
  scene.until('pods run', () => scene.pods().filter(isReady).length === 5, 60_000);
  scene.pass(5_000);

  const { workloads, revision } = ask('overview').json;
  assert.equal(
    workloads.applications.map(({ id, desired }) => [id, desired]),
    [
      ['default/Deployment/web', 2],
      ['default/Deployment/web-api', 2],
      ['kube-system/Pod/vault', null],
    ],
  );
  assert.is(ask(`overview?revision=${revision}`).json.workloads, null);
  const events = ask('events?namespace=default&kind=Deployment&name=web');
  assert.equal(
    new Set(events.json.map(({ object }) => object.split('/')[0])),
    new Set(['Deployment', 'ReplicaSet', 'Pod']),
  );
  assert.not.match(events.body, 'web-api');
});

test('every peer reports the actors of any pod and of the leader, without their context', () => {
  for (const peer of [1, 2, 3]) {
    const { json, body } = ask(`pod-actors?${vault}`, { peer });
    assert.equal(json.actors[0].states, ['active.sandboxed.running']);
    assert.ok(json.actors.every(({ id }) => id.includes('/kube-system/vault/')));
    assert.not.match(body, /classified|Y2xhc3NpZmllZA|shoal\/app/);
    assert.is(ask('controllers', { peer }).json.node, scene.leader().name);
    assert.equal(
      ask(`node-lifecycle?name=${json.node}`, { peer }).json.actors.map(({ states }) => states),
      [['ready']],
    );
    assert.not.match(ask(`node-actors?name=${json.node}`, { peer }).body, 'vault');
  }
});

test('the project page names the claims that are excluded from backups, or newer than the last one', () => {
  const own = createScene(calmPlan(1, 1));
  const post = (path, body) => own.call(1, 'POST', path, body).object;
  const spec = { accessModes: ['ReadWriteOnce'], resources: { requests: { storage: '16Mi' } } };
  const claim = (name, annotations) =>
    post('/api/v1/namespaces/default/persistentvolumeclaims', { metadata: { name, annotations }, spec });
  own.form();
  claim('old');
  const destination = { key: 'a2V5', repository: null, directory: '/backups' };
  accepted(own.call(1, 'PATCH', '/shoal/v1/backup/schedule', { destination, now: true }), 200);
  const run = post('/shoal/v1/backup/runs', { node: 'peer-1' });
  post('/shoal/v1/backup/results', { ...run, outcome: 'complete', message: '' });
  own.pass(2_000);
  claim('new');
  claim('cache', { 'shoal.dev/backup': 'false' });
  post('/api/v1/namespaces', { metadata: { name: 'later' } });
  const { excludedClaims, newerClaims, isNewerThanBackup } = ask('project?namespace=default', { of: own }).json;
  assert.equal([excludedClaims, newerClaims, isNewerThanBackup], [['cache'], ['new'], undefined]);
  assert.is(ask('project?namespace=later', { of: own }).json.isNewerThanBackup, true);
});

test("the project page shows only what the user's roles allow, and tolerates a corrupt project record", () => {
  const maps = '/api/v1/namespaces/default/configmaps';
  const current = [{ workload: deployment('web', 1) }];
  create(maps, {
    metadata: { name: 'shoal-deploy' },
    data: { project: 'default', history: JSON.stringify({ current, previous: current }) },
  });
  grant('pod-lister', ['list']);
  const project = (user) => ask('project?namespace=default', { user }).json;
  assert.equal(
    project().deployments.map(({ role, isRollbackTarget, images }) => [role, isRollbackTarget, images.length]),
    [
      ['current', false, 1],
      ['previous', true, 1],
    ],
  );
  assert.equal(project('pod-lister'), {
    deployments: null,
    releases: null,
    points: null,
    excludedClaims: null,
    schedules: null,
    variables: null,
  });
  assert.equal(
    ask('memory?namespace=default', { user: 'pod-lister' })
      .json.items.map(({ name }) => name)
      .sort(),
    ['web', 'web-api'],
  );
  assert.equal(ask('overview', { user: 'stranger' }).json.projects, []);
  for (const route of ['project', 'memory'])
    assert.is(ask(`${route}?namespace=default`, { user: 'stranger' }).status, 403);

  for (const [name, history] of [
    ['default; reboot', '{'],
    ['another', 'null'],
    ['', '{"current":7,"previous":[]}'],
  ]) {
    accepted(scene.call(1, 'PATCH', `${maps}/shoal-deploy`, { data: { project: name, history } }), 200);
    assert.equal(ask('overview').json.projects, [{ namespace: 'default', name: 'default', domains: [] }]);
    assert.equal(project().deployments, []);
  }
});

test('use is measured on demand, and shown only to those who may read metrics', () => {
  const { name } = scene.leader();
  assert.equal(ask('usage').json, { nodes: [], pods: [] });
  scene.until('all nodes report', () => ask('usage').json.nodes.length === 3, 20_000);
  const onLeader = scene
    .pods()
    .filter(({ spec }) => spec.nodeName === name)
    .map(({ metadata }) => metadata.name);
  assert.equal(
    ask(`usage?name=${name}`)
      .json.pods.map((pod) => pod.name)
      .sort(),
    onLeader.sort(),
  );
  const [pod, other] = ask(`usage?${vault}`).json.pods;
  assert.equal([pod.name, typeof pod.memoryBytes, other], ['vault', 'number', undefined]);
  for (const query of ['', `name=${name}`, vault]) {
    assert.equal(ask(`usage?${query}`, { user: 'nobody' }).json, { nodes: [], pods: [] });
  }
});

test('a user gets only what their roles allow', () => {
  grant('lister', ['list']);
  grant('getter', ['get']);
  const { json, body } = ask('overview', { user: 'lister' });
  assert.is(json.cluster, null);
  assert.equal(
    json.workloads.applications.map(({ name, desired }) => [name, desired]),
    [
      ['web', null],
      ['web-api', null],
    ],
  );
  assert.not.match(body, /vault|kube-system/);
  assert.equal(ask('overview?namespace=kube-system', { user: 'lister' }).json.workloads.pods, []);
  assert.equal(ask('overview', { user: 'getter' }).json.workloads.pods, []);

  const { name, node } = json.workloads.pods[0],
    own = 'pod-actors?namespace=default&name=';
  assert.is(ask(own + name, { user: 'lister' }).status, 403);
  const statuses = {
    [own + name]: 200,
    [own]: 404,
    [`${own}a/b`]: 400,
    [`pod-actors?${vault}`]: 403,
    'pod-actors': 403,
    controllers: 403,
    'events?namespace=default': 403,
    [`node-actors?name=${node}`]: 403,
    [`node-lifecycle?name=${node}`]: 403,
  };
  for (const [target, status] of Object.entries(statuses))
    assert.is(ask(target, { user: 'getter' }).status, status, target);
});

test('Services and Ingresses that lead nowhere say why', () => {
  for (const [name, app] of [
    ['web', 'web'],
    ['typo', 'wbe'],
  ]) {
    create('/api/v1/namespaces/default/services', {
      metadata: { name },
      spec: { selector: { app }, ports: [{ port: 80 }] },
    });
  }
  const paths = [
    ['web', 80],
    ['web', 81],
    ['typo', 80],
    ['gone', 80],
  ].map(([name, number]) => ({
    path: `/${name}`,
    pathType: 'Prefix',
    backend: { service: { name, port: { number } } },
  }));
  create('/apis/networking.k8s.io/v1/namespaces/default/ingresses', {
    metadata: { name: 'shop' },
    spec: { rules: [{ http: { paths } }] },
  });
  scene.pass(3_000);
  const {
    services,
    ingresses: [{ routes }],
  } = ask('overview?namespace=default').json.workloads;
  assert.equal(
    services.map(({ name, endpoints, cause }) => [name, endpoints.ready, cause]),
    [
      ['kubernetes', 3, ''],
      ['typo', 0, 'no running pod matches its selector app=wbe'],
      ['web', 2, ''],
    ],
  );
  assert.equal(
    routes.map(({ cause }) => cause),
    ['', 'the Service web has no port 81', 'the Service typo has no ready endpoint', 'the Service gone does not exist'],
  );
  const { workloads } = ask('overview', { user: 'lister' }).json;
  assert.equal([workloads.services, workloads.ingresses, workloads.claims], [[], [], []]);
});

test('a Service without pods is flagged only if its compose service should be running', () => {
  const labels = { 'app.kubernetes.io/managed-by': 'shoal-deploy', 'app.kubernetes.io/name': 'migrate' };
  const metadata = { name: 'migrate', labels };
  const cause = () => ask('overview').json.workloads.services.find(({ name }) => name === 'migrate').cause;
  create('/api/v1/namespaces/default/services', { metadata, spec: { selector: labels, clusterIP: 'None' } });
  assert.is(cause(), '');
  create(deploymentsPath, { metadata, spec: { ...deployment('migrate', 1).spec, paused: true } });
  assert.match(cause(), 'no running pod');
  accepted(scene.call(1, 'PATCH', `${deploymentsPath}/migrate`, { spec: { replicas: 0 } }), 200);
  assert.is(cause(), '');
});

test('a claim without a volume says what it waits for', () => {
  for (const [name, storageClassName] of [
    ['later', undefined],
    ['lost', 'fast'],
  ]) {
    const spec = { storageClassName, accessModes: ['ReadWriteOnce'], resources: { requests: { storage: '1Gi' } } };
    create('/api/v1/namespaces/default/persistentvolumeclaims', { metadata: { name }, spec });
  }
  assert.equal(
    ask('overview').json.workloads.claims.map(({ status, cause, sizeBytes }) => [status, cause, sizeBytes]),
    [
      ['Unused', '', 2 ** 30],
      ['Pending', 'the storage class fast does not exist', 2 ** 30],
    ],
  );
});

test('a node names its broken paths', () => {
  const broken = () => ask('overview').json.cluster.nodes.map(({ brokenPaths }) => brokenPaths);
  const lift = scene.world.paths.block({ node: 'peer-3' });
  scene.until('a broken path', () => broken()[0].join().endsWith(' peer-3'), 30_000);
  lift();
  scene.until('no broken path', () => broken().flat().length === 0, 60_000);
  scene.settle();
});

test('a replicated database is a lasting risk only once it has no copy to spare', () => {
  const of = database({ node: 2 });
  const risks = () =>
    ask('overview', { of })
      .json.cluster.survival.exceptions.map(({ node, kind, subject }) => [node, kind, subject])
      .sort();
  of.healthy();
  assert.equal(risks(), []);
  of.world.crash(3, true);
  of.until('a degraded volume', () => ask('overview', { of }).json.workloads.claims[0].status === 'Degraded', 60_000);
  assert.match(ask('overview', { of }).json.workloads.claims[0].cause, /^the copy on peer-3 is /);
  assert.equal(risks(), [
    ['peer-1', 'min-copies', 'claim/default/data-db-0'],
    ['peer-2', 'min-copies', 'claim/default/data-db-0'],
  ]);
});

test('a worker is shown with its member, its use and its agents', () => {
  const of = createScene({ ...calmPlan(1, 4), workers: 1 });
  const worker = () => ask('overview', { of }).json.cluster.nodes.find(({ name }) => name === 'peer-4');
  of.form();
  of.until('a ready worker', () => worker()?.status === 'Ready', 60_000);
  assert.is(worker().role, 'worker');
  assert.match(worker().servedBy, /^peer-[123]$/);
  assert.is(ask('node-actors?name=peer-4', { of }).json.node, 'peer-4');
  of.until('its use', () => ask('usage?name=peer-4', { of }).json.nodes.length === 1, 20_000);
});

test("the timeline shows a worker's outage and a node that half-fails, and a member's outage only once", () => {
  const of = createScene({ ...calmPlan(1, 4), workers: 1 });
  const cluster = () => ask('overview', { of }).json.cluster;
  const becomes = (name, status) =>
    of.until(
      `${name} is ${status}`,
      () => cluster().nodes.find((node) => node.name === name)?.status === status,
      120_000,
    );
  const entriesOf = (name) =>
    cluster().timeline.filter(({ node, kind }) => node === name && !/promoted|elected|leader/.test(kind));
  of.form();
  becomes('peer-4', 'Ready');
  accepted(of.call(1, 'POST', deploymentsPath, deployment('web', 4)), 201);
  accepted(
    of.call(1, 'POST', '/api/v1/namespaces/default/services', {
      metadata: { name: 'web' },
      spec: { selector: { app: 'web' }, ports: [{ port: 8080 }] },
    }),
    201,
  );
  of.until('pods run', () => of.pods().filter(isReady).length === 4, 60_000);
  const lift = of.world.paths.block({ node: 'peer-4' });
  becomes('peer-4', 'NotReady');
  lift();
  becomes('peer-4', 'Ready');
  of.world.crash(4, true);
  of.world.crash(3, true);
  of.pass(90_000);
  of.world.start(3);
  becomes('peer-3', 'Ready');

  const worker = entriesOf('peer-4');
  assert.equal(
    worker.map(({ kind }) => kind),
    ['joined', 'not-ready', 'ready', 'not-ready'],
  );
  assert.match(worker[1].cause, 'the pod network is broken');
  assert.ok(Math.abs(worker[2].afterMs - (worker[2].atMs - worker[1].atMs)) < 100);
  assert.equal(
    spansOf(worker, Infinity).map(({ kind, toMs }) => [kind, toMs]),
    [
      ['not-ready', worker[2].atMs],
      ['not-ready', Infinity],
    ],
  );
  assert.equal(
    entriesOf('peer-3').map(({ kind }) => kind),
    ['joined', 'suspect', 'dead', 'alive'],
  );
});

test('every crashing application has its problem, beyond those that the status names, for those who may see it', () => {
  const of = createScene(calmPlan(1, 1));
  const post = (path, object) => accepted(of.call(1, 'POST', path, object), 201);
  const env = Object.entries({ SIM_EXIT_AFTER_MS: '100', SIM_EXIT_CODE: '1' }).map(([name, value]) => ({
    name,
    value,
  }));
  of.form();
  const spec = { containers: [{ name: 'app', image: 'shoal/app:1', env }] };
  for (let at = 0; at < 11; at++) post('/api/v1/namespaces/default/pods', { metadata: { name: `app-${at}` }, spec });
  const template = { metadata: { labels: { app: 'web' } }, spec };
  const selector = { matchLabels: template.metadata.labels };
  post(deploymentsPath, { metadata: { name: 'web' }, spec: { replicas: 3, selector, template } });
  of.pass(25_000);
  const { problems, cluster } = ask('overview', { of }).json;
  const loops = problems.filter(({ reason }) => reason === 'CrashLoop');
  assert.equal([loops.length, loops[0].culprit], [12, { pod: 'app-0', container: 'app' }]);
  assert.is(cluster.problemIds.filter(({ reason }) => reason === 'CrashLoop').length, 11);
  const loopsAt = (query) =>
    of
      .call(1, 'GET', '/shoal/v1/status', undefined, query)
      .object.problems.filter(({ reason }) => reason === 'CrashLoop');
  assert.is(loopsAt('').length, 11);
  assert.is(new Set(loopsAt('problems=all').flatMap(podsToBlame)).size, 14, 'every replica');
  assert.equal(ask('overview', { of, user: 'stranger' }).json.problems, []);
  assert.equal(ask('overview?namespace=kube-system', { of }).json.problems, []);
});

test("a pod that can't start is no single point of failure", () => {
  for (const [name, image] of Object.entries({ runs: 'shoal/app:1', never: 'missing:1' }))
    create('/api/v1/namespaces/default/pods', { metadata: { name }, spec: { containers: [{ name, image }] } });
  scene.pass(5_000);
  const subjects = ask('overview').json.cluster.survival.exceptions.map(({ subject }) => subject);
  assert.equal(
    subjects.filter((each) => each.startsWith('pod/default/')),
    ['pod/default/runs'],
  );
});

test('the actors of a deleted pod are forgotten', () => {
  const path = '/api/v1/namespaces/kube-system/pods',
    { spec } = scene.call(1, 'GET', `${path}/vault`).object;
  const find = () => scene.pods().find(({ metadata }) => metadata.name === 'vault');
  scene.call(1, 'DELETE', `${path}/vault`);
  scene.until('it is gone', () => find() === undefined, 60_000);
  create(path, { metadata: { name: 'vault' }, spec });
  scene.until('it runs again', () => isReady(find()), 60_000);
  const uids = ask(`pod-actors?${vault}`).json.actors.map(({ id }) => id.split('/').at(-1));
  assert.equal([...new Set(uids)], [find().metadata.uid]);
});

test('a query to a peer that has just died ends with an error', () => {
  const { number, name } = scene.leader();
  scene.world.crash(number);
  assert.match(ask(`node-actors?name=${name}`, { peer: (number % 3) + 1 }).json.message, 'did not answer');
});

test.run();
