// A program on a cut-off node must find out that it is cut off: its reads fail and its watches end.

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import type { StaleReads } from '../../../actors/core/core.ts';
import type { ApiResponse } from '../../../cluster/protocol/request.ts';
import { accepted, calmPlan, configMap, configMapsPath, createScene } from '../world.ts';
import type { Scene } from '../world.ts';

type Headers = Readonly<Record<string, string>>;

const program: Headers = { 'impersonate-user': 'system:serviceaccount:default:default' };
const leasePath = '/apis/coordination.k8s.io/v1/namespaces/default/leases';
const gadgetsPath = '/apis/example.com/v1/gadgets';

/** The answer, or the head of a stream. */
function send(scene: Scene, peer: number, target: string, headers: Headers, body?: unknown) {
  const [path = '', query = ''] = target.split('?');
  const seen: Partial<ApiResponse> & { ended: boolean } = { ended: false };
  scene.world.request(
    peer,
    {
      method: body === undefined ? 'GET' : 'POST',
      path,
      query,
      headers: { 'content-type': 'application/json', ...headers },
      body: body === undefined ? null : new TextEncoder().encode(JSON.stringify(body)),
    },
    {
      answer: (response) => Object.assign(seen, response),
      open: (status, head) => Object.assign(seen, { status, headers: head }),
      end: () => {
        seen.ended = true;
      },
      broken: (why) => assert.unreachable(why),
    },
  );
  scene.until(target, () => seen.status !== undefined, 10_000);
  return seen;
}

function setUp(staleReads: StaleReads = 'admins'): { scene: Scene; victim: number; others: number[] } {
  const scene = createScene(calmPlan(1, 3), { nodes: [1, 2, 3].map(() => ({ config: { staleReads } })) });
  scene.form();
  const create = (path: string, object: unknown): void => accepted(scene.call(1, 'POST', path, object), 201);
  create('/apis/rbac.authorization.k8s.io/v1/clusterrolebindings', {
    metadata: { name: 'program' },
    roleRef: { apiGroup: 'rbac.authorization.k8s.io', kind: 'ClusterRole', name: 'cluster-admin' },
    subjects: [{ kind: 'ServiceAccount', namespace: 'default', name: 'default' }],
  });
  create('/apis/apiextensions.k8s.io/v1/customresourcedefinitions', {
    metadata: { name: 'gadgets.example.com' },
    spec: {
      group: 'example.com',
      scope: 'Cluster',
      names: { plural: 'gadgets', kind: 'Gadget' },
      versions: [{ name: 'v1', served: true, storage: true, schema: { openAPIV3Schema: { type: 'object' } } }],
    },
  });
  create('/apis/apiregistration.k8s.io/v1/apiservices', {
    metadata: { name: 'v1.aggregated.example.com' },
    spec: {
      group: 'aggregated.example.com',
      version: 'v1',
      groupPriorityMinimum: 100,
      versionPriority: 100,
      service: { namespace: 'default', name: 'extension' },
      insecureSkipTLSVerify: true,
    },
  });
  create(leasePath, { metadata: { name: 'primary' }, spec: { holderIdentity: 'db-1' } });
  create(configMapsPath, configMap('settings'));
  scene.pass(1_000);
  const victim = scene.leader()?.number === 3 ? 2 : 3;
  return { scene, victim, others: [1, 2, 3].filter((peer) => peer !== victim) };
}

const reads = [
  `${leasePath}/primary`,
  leasePath,
  `${leasePath}/missing`,
  `${leasePath}?watch=1`,
  `${leasePath}?watch=1&sendInitialEvents=true&allowWatchBookmarks=true&resourceVersionMatch=NotOlderThan`,
  '/api/v1/namespaces/default/status',
  gadgetsPath,
  '/apis/unknown.example.com/v1/things',
  '/apis/aggregated.example.com/v1/things',
  '/apis/metrics.k8s.io/v1beta1/nodes',
  '/api/v1/namespaces/default/pods/any/log?resourceVersion=0',
];

test('a cut-off peer refuses every kind of read to a program, and ends its watches', () => {
  const { scene, victim, others } = setUp();
  const watch = send(scene, victim, `${leasePath}?watch=1`, program);
  assert.is(watch.status, 200);
  scene.strike({ kind: 'partition', a: [victim], b: others, direction: 'both', forMs: 60_000 });
  assert.is(send(scene, victim, `${leasePath}/primary`, program).status, 503, 'from the first moment');
  scene.until('the watch ends', () => watch.ended, 8_000);
  for (const target of [...reads, `${leasePath}?watch=1&resourceVersion=1`]) {
    assert.match(
      send(scene, victim, target, program).body ?? '',
      /can't confirm that its state is current.*"code":503/,
      target,
    );
  }
  const review = { spec: { resourceAttributes: { verb: 'get', resource: 'pods' } } };
  assert.is(send(scene, victim, '/apis/authorization.k8s.io/v1/selfsubjectaccessreviews', program, review).status, 503);
  for (const target of [`${leasePath}/primary?resourceVersion=0`, '/version', '/livez', '/metrics']) {
    assert.is(send(scene, victim, target, program).status, 200, target);
  }
  scene.until('it follows the log again', () => send(scene, victim, leasePath, program).status === 200, 80_000);
  const resumed = send(scene, victim, `${leasePath}?watch=1`, program);
  scene.pass(10_000);
  assert.equal([resumed.status, resumed.ended], [200, false]);
});

test('administrators and the dashboard get stale answers with their true age', () => {
  const { scene, victim, others } = setUp();
  scene.strike({ kind: 'partition', a: [victim], b: others, direction: 'both', forMs: 60_000 });
  scene.pass(40_000);
  for (const [target, headers] of [
    [leasePath, {}],
    ['/shoal/v1/dashboard/overview', program],
  ] as const) {
    const { status, headers: head } = send(scene, victim, target, headers);
    assert.is(status, 200);
    assert.match(head?.['warning'] ?? '', /no quorum .* the answer is 4[0-3] s old/);
  }
});

test("a peer that hears the leader but can't reach it gives the true age, and sends programs to the other peers", () => {
  const { scene, victim } = setUp();
  const leader = scene.leader()?.number ?? 0,
    machine = scene.world.machine(victim);
  const watch = send(scene, victim, `${leasePath}?watch=1`, program);
  scene.strike({ kind: 'partition', a: [victim], b: [leader], direction: 'a-to-b', forMs: 60_000 });
  scene.pass(12_000);
  assert.ok(watch.ended);
  assert.is(send(scene, victim, leasePath, program).status, 503);
  assert.match(send(scene, victim, leasePath, {}).headers?.['warning'] ?? '', /the answer is \d+ s old/);
  const api = machine.traffic.routes().find(({ name }) => name.startsWith('default/kubernetes:'));
  assert.equal([...new Set(api?.backends.map(({ ip }) => ip === machine.hostIP))], [false]);
});

test("with stale reads turned off, only the peer's status still answers", () => {
  const { scene, victim, others } = setUp('none');
  assert.is(send(scene, victim, '/shoal/v1/dashboard/overview', {}).status, 200);
  scene.strike({ kind: 'partition', a: [victim], b: others, direction: 'both', forMs: 60_000 });
  const targets = [leasePath, '/shoal/v1/dashboard/overview', '/shoal/v1/status'];
  assert.equal(
    targets.map((target) => send(scene, victim, target, {}).status),
    [503, 503, 200],
  );
});

test('a peer that restarts while it is cut off ends the watches that it took in its first seconds', () => {
  const { scene, victim, others } = setUp();
  scene.pass(2_000);
  scene.strike({ kind: 'partition', a: [victim], b: others, direction: 'both', forMs: 60_000 });
  scene.strike({ kind: 'crash', peers: [victim], forMs: 500 });
  scene.pass(1_000);
  const watch = send(scene, victim, `${leasePath}?watch=1&resourceVersion=0`, program);
  assert.is(watch.status, 200);
  scene.until('the watch ends', () => watch.ended, 9_000);
});

test('an election ends no watch', () => {
  const { scene, victim } = setUp();
  const watch = send(scene, victim, `${leasePath}?watch=1`, program);
  scene.strike({ kind: 'crash', peers: [scene.leader()?.number ?? 0], forMs: 60_000 });
  assert.is(send(scene, victim, leasePath, program).status, 200);
  scene.pass(15_000);
  assert.not.ok(watch.ended);
});

test.run();
