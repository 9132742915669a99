// Records what each kind of caller gets from each of Shoal's own routes, in test/data/routes/answers.txt.
// After adding a route, list a request for it here, run this file with REWRITE=1, and review the diff.

import { readFileSync, writeFileSync } from 'node:fs';
import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { dashboardRoutes } from '../../../actors/member/serving/dashboard/route-table.ts';
import { routeTable } from '../../../actors/member/serving/routes/route-table.ts';
import { findRoute } from '../../../actors/member/serving/routes/route.ts';
import { workersGroup, workerUserName } from '../../../cluster/api/access/workers.ts';
import { clusterWithWorkers } from '../workers.ts';

const recordPath = 'test/data/routes/answers.txt';
const rbac = '/apis/rbac.authorization.k8s.io/v1';

/** Each caller's user name, followed by its groups. The administrator is last, because its requests change the state. */
const callers = {
  stranger: ['stranger'],
  monitoring: ['prometheus', 'system:monitoring'],
  'any-path': ['any-path'],
  'node-lister': ['node-lister'],
  'volume-lister': ['volume-lister'],
  'default-viewer': ['default-viewer'],
  'default-editor': ['default-editor'],
  'cluster-viewer': ['cluster-viewer'],
  'cluster-admin-role': ['cluster-admin-role'],
  kubelet: ['system:node:peer-1', 'system:nodes'],
  'removed-worker': [workerUserName('peer-9'), workersGroup],
  worker: [workerUserName('peer-4'), workersGroup],
  administrator: ['ada', 'system:masters'],
};

const destination = { key: 'a2V5', repository: { location: '/backups', password: 'p', id: 'f00' }, directory: null };
const inBothNamespaces = (request) => ['default', 'kube-system'].map((name) => request.replace('NAMESPACE', name));

/** Each request is METHOD PATH, optionally followed by a body. */
const requests = [
  'GET status',
  'GET level',
  'GET loop',
  'GET grants',
  'GET previews',
  'PUT previews/shop-pr-1',
  'DELETE previews/default',
  'GET dependencies/peer-1',
  'GET dependencies/peer-4?with=peer-2',
  'POST leave {"name":"peer-7"}',
  'POST leave {"name":"peer-7","force":true}',
  'POST leave {"name":7}',
  'POST promote {"name":"peer-7"}',
  'POST promote {}',
  'POST role {"name":"peer-1","role":"server"}',
  'POST role {"name":"peer-7","role":"witness"}',
  'POST role {"name":"peer-1","role":"voter"}',
  'GET chores',
  'PUT chores/reboot-1 {}',
  'POST chores/reboot-1 {"event":"cancelled"}',
  'POST chores/reboot-1 {"event":"active"}',
  'GET recover',
  'POST recover {"members":[]}',
  'POST recover {"members":7}',
  'POST rotate-token-keys',
  'GET certificates',
  'POST certificates/renew {}',
  'POST certificates/rotate {}',
  'POST upgrade {"mode":"sideways"}',
  'POST notify/test {}',
  'GET domains',
  'GET memory',
  'GET gpus',
  ...[
    'GET domains/NAMESPACE',
    'GET pages/NAMESPACE/shop.example',
    'GET memory/NAMESPACE',
    'GET memory/NAMESPACE/shortages',
    'GET deploy/NAMESPACE',
    'GET deploy/NAMESPACE/neighbours',
    'PUT deploy/NAMESPACE/networks',
    'GET kept-volumes/NAMESPACE',
    'GET points/NAMESPACE',
    ...[
      'take',
      'prepare',
      'abandon',
      'restore',
      'restore-only',
      'switch',
      'open',
      'cancel',
      'set-aside',
      'dismiss',
    ].map((step) => `POST points/NAMESPACE/${step} {}`),
    ...['overview', 'project', 'memory', 'events', 'usage', 'history'].map(
      (view) => `GET dashboard/${view}?namespace=NAMESPACE`,
    ),
    'GET dashboard/pod-actors?namespace=NAMESPACE&name=web',
  ].flatMap(inBothNamespaces),
  ...['images', 'controllers'].map((view) => `GET dashboard/${view}`),
  ...['node-actors', 'node-lifecycle', 'node-history', 'gpus'].map((view) => `GET dashboard/${view}?name=peer-2`),
  'GET backup',
  'GET backup/plan',
  'PATCH backup/drill {}',
  `PATCH backup/schedule ${JSON.stringify({ destination })}`,
  'POST backup/runs {"node":"peer-7"}',
  'POST backup/results {}',
  'DELETE backup/results/peer-1',
  'PATCH backup/drill {"now":true}',
  'POST backup/drill/runs {"node":"peer-7"}',
  'POST backup/drill/results {}',
  'DELETE backup/schedule',
  'GET volumes',
  'POST volumes/tasks {}',
  'GET volumes/tasks/missing',
  'DELETE volumes/tasks/missing',
  ...['switch', 'open', 'salvage', 'accept', 'prune', 'compare', 'repair', 'accept-loss', 'dismiss', 'reserve'].map(
    (step) => `POST volumes/${step} {}`,
  ),
  'GET missing',
  'POST status',
  'GET leave',
  'GET status/more',
  'DELETE volumes',
  'GET backup/missing',
  'GET dashboard/missing',
  'POST dashboard/overview',
  'POST leave {"force":true,"name":"peer-4"}',
];

function grantRoles({ create }) {
  const binding = (user, role) => ({
    metadata: { name: `test-${user}` },
    roleRef: { kind: 'ClusterRole', name: role },
    subjects: [{ kind: 'User', name: user }],
  });
  const rules = {
    'any-path': { nonResourceURLs: ['*'], verbs: ['*'] },
    'node-lister': { apiGroups: [''], resources: ['nodes'], verbs: ['list'] },
    'volume-lister': { apiGroups: [''], resources: ['persistentvolumes'], verbs: ['list'] },
  };
  for (const [name, rule] of Object.entries(rules)) {
    create(`${rbac}/clusterroles`, { metadata: { name }, rules: [rule] });
    create(`${rbac}/clusterrolebindings`, binding(name, name));
  }
  create(`${rbac}/clusterrolebindings`, binding('cluster-viewer', 'view'));
  create(`${rbac}/clusterrolebindings`, binding('cluster-admin-role', 'cluster-admin'));
  create(`${rbac}/namespaces/default/rolebindings`, binding('default-viewer', 'view'));
  create(`${rbac}/namespaces/default/rolebindings`, binding('default-editor', 'edit'));
}

/** Returns the status with the message of a failure, or with the first field of any other answer. */
function ask(scene, [user, ...groups], request) {
  const [method, target, body] = request.split(' ');
  const [path, query = ''] = `/shoal/v1/${target}`.split('?');
  const headers = { 'impersonate-user': user, 'impersonate-group': [...groups, 'system:authenticated'].join('\n') };
  const sent = { method, path, query, headers, body: body === undefined ? null : new TextEncoder().encode(body) };
  let response;
  scene.world.request(1, sent, { answer: (given) => void (response = given), broken: assert.unreachable });
  scene.until(request, () => response !== undefined, 60_000);
  if (response.status >= 400) {
    // The reason for refusing a recovery depends on which member leads.
    const message = JSON.parse(response.body).message.replace(/^not recovered: .*/, 'not recovered');
    return `${response.status} ${message.replaceAll(user, 'USER')}`.trim();
  }
  const firstField = typeof response.body === 'string' ? /^\{"(\w+)"/.exec(response.body)?.[1] : undefined;
  return `${response.status} ${firstField ?? ''}`.trim();
}

test('every kind of caller gets the recorded answer from every route', () => {
  const scene = clusterWithWorkers({ workers: 1 });
  grantRoles(scene);
  const blocks = requests.map((request) => {
    const byAnswer = Map.groupBy(Object.keys(callers), (name) => ask(scene, callers[name], request));
    return [request, ...[...byAnswer].map(([answer, names]) => `  ${names.join(' ')}\n    ${answer}`)].join('\n');
  });
  const text = `${blocks.join('\n\n')}\n`;
  if (process.env.REWRITE === '1') writeFileSync(recordPath, text);
  assert.fixture(text, readFileSync(recordPath, 'utf8').replaceAll('\r\n', '\n'));
});

test('the recorded requests reach every route', () => {
  const routes = [...routeTable, ...dashboardRoutes];
  const reached = requests.map((request) => {
    const [method, path] = request.split(/[ ?]/);
    return findRoute(routes, { method, path: `/shoal/v1/${path}` })?.route;
  });
  assert.equal(
    routes.filter((route) => !reached.includes(route)).map(({ method, path }) => `${method} ${path}`),
    [],
  );
});

test('a worker may remove itself', () => {
  const scene = clusterWithWorkers({ workers: 1 });
  assert.is(ask(scene, callers.worker, 'POST leave {}'), '202 message');
});

test.run();
