// Hostile requests at the API function: each gets a well-formed answer, nothing throws, and what is refused
// has changed nothing.

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { parse } from 'yaml';
import type { ApiResponse } from '../../../../cluster/protocol/request.ts';
import { limits } from '../../../../cluster/limits.ts';
import { createRandom } from '../../../../cluster/random.ts';
import { digestOf } from '../../../../cluster/state/digest.ts';
import { everything } from '../../../../cluster/state/query.ts';
import { decodeState, difference, encodeState } from '../../../../cluster/state/snapshot.ts';
import { bytes, definitions, hostile, samples } from '../../../hostile.ts';
import { createApiWorld, sent } from './api-world.ts';
import type { ApiWorld, Given, OpenWatch } from './api-world.ts';
import { settle } from './custom-world.ts';

const requests = 5_000;

function populated(): ApiWorld {
  const world = createApiWorld();
  for (const [path, object] of samples) {
    const headers = { 'content-type': 'application/json' }, body = bytes(JSON.stringify(object));
    const answer = world.ask({ method: 'POST', path, headers, body });
    assert.ok(answer.type === 'response' && answer.response.status === 201, path);
    if (path === definitions) settle(world);
  }
  for (const [path, object] of others) {
    const headers = { 'content-type': 'application/json' }, body = bytes(JSON.stringify(object));
    const answer = world.ask({ method: 'POST', path, headers, body });
    assert.ok(answer.type === 'response' && answer.response.status === 201, path);
  }
  return world;
}

/** What has a say before an object is validated: limits, and the rights of somebody who has not all. */
const rbac = '/apis/rbac.authorization.k8s.io/v1', apiGroup = 'rbac.authorization.k8s.io';
const jane = { name: 'jane', groups: ['system:authenticated'] };
const verbs = ['get', 'list', 'watch', 'create', 'update', 'patch', 'delete', 'deletecollection'];
const others: readonly (readonly [string, object])[] = [
  ['/api/v1/namespaces/default/limitranges', {
    metadata: { name: 'all' },
    spec: { limits: [{ type: 'Container', default: { cpu: '1' }, max: { cpu: '2' } }] },
  }],
  [`${rbac}/clusterroles`, {
    metadata: { name: 'most' }, rules: [{ apiGroups: ['*'], resources: ['*'], verbs }],
  }],
  [`${rbac}/clusterrolebindings`, {
    metadata: { name: 'most' }, subjects: [{ kind: 'User', apiGroup, name: jane.name }],
    roleRef: { apiGroup, kind: 'ClusterRole', name: 'most' },
  }],
];

// ── what must hold ───────────────────────────────────────────────────────────────────────────────────────

function checkResponse({ status, headers, body: text }: ApiResponse): void {
  // 504: a revision that is still to come; a peer waits for it before it asks.
  // 500: an apply of what has not the form of its kind, as in Kubernetes, which gives no reason then.
  const misformed = status === 500 && /failed to (create typed patch|convert new) object/.test(text);
  const expected = Number.isInteger(status) && status >= 200 && (status < 500 || status === 504 || misformed);
  assert.ok(expected, `status ${status}: ${text.slice(0, 200)}`);
  const type = headers['content-type'] ?? '';
  assert.ok(type !== '', 'a body has a type');
  for (const value of Object.values(headers)) assert.match(value, /^[\x20-\x7e]*$/);
  if (type.startsWith('text/')) return;
  const read = (type.startsWith('application/yaml') ? parse(text) : JSON.parse(text)) as unknown;
  const object = read as Record<string, unknown>;
  if (status < 400) return;
  assert.is(object['kind'], 'Status');
  assert.is(object['status'], 'Failure');
  assert.is(object['code'], status);
  if (!misformed) assert.type(object['reason'], 'string');
  assert.ok(typeof object['message'] === 'string' && object['message'] !== '', 'it says why');
  assert.ok(text.length < limits.requestBodyBytesMax, 'and does not say it at length');
}

function send(world: ApiWorld, given: Given, watches: OpenWatch[]): number {
  const before = digestOf(world.state());
  const answer = world.ask(given);
  switch (answer.type) {
    case 'response': {
      checkResponse(answer.response);
      const { status } = answer.response;
      if (status >= 400) assert.equal(digestOf(world.state()), before, 'refused, and nothing changed');
      return status;
    }
    case 'watch':
      for (const line of [...answer.watch.initial ?? []].join('').split('\n')) {
        if (line !== '') JSON.parse(line);
      }
      answer.watch.bookmark(world.state().revision);
      watches.push({ watch: answer.watch, seen: answer.watch.from });
      return 200;
    case 'logs': case 'streams': case 'proxy': case 'forward': return 200;
  }
}

function checkState(world: ApiWorld): void {
  for (const { key, object } of everything(world.state())) {
    assert.equal(JSON.parse(JSON.stringify(object)), object, `${key} is JSON`);
    const { name, namespace = '', uid, resourceVersion } = object.metadata;
    assert.ok(key.endsWith(`/${namespace}/${name}`) && name !== '', key);
    assert.ok(uid !== '' && Number(resourceVersion) > 0, key);
    assert.not.match(JSON.stringify(object), /"__proto__":/);
  }
  const back = decodeState(encodeState(world.state()));
  assert.ok(!('refusal' in back));
  if (!('refusal' in back)) assert.equal(difference(world.state(), back), []);
}

test(`${requests} hostile requests are answered, and refused ones change nothing`, () => {
  const random = createRandom(20261124), counts = new Map<number, number>();
  let world = populated(), watches: OpenWatch[] = [];
  for (let n = 0; n < requests; n++) {
    const drawn = hostile(random), given: Given = random.chance(1, 2) ? { ...drawn, user: jane } : drawn;
    try {
      const status = send(world, given, watches);
      counts.set(status, (counts.get(status) ?? 0) + 1);
    } catch (error) {
      const { method, path, query: asked = '', headers, body: sentBody } = given;
      const shown = new TextDecoder().decode(sentBody ?? new Uint8Array()).slice(0, 300);
      throw new Error(`request ${n}: ${method} ${path.slice(0, 200)}?${asked.slice(0, 200)} `
        + `${JSON.stringify(headers)} body ${shown}: ${String(error)}`, { cause: error });
    }
    if (n % 100 !== 99) continue;
    const lines = watches.flatMap((open) => sent(world, open).split('\n'));
    for (const line of lines) if (line !== '' && line !== 'expired') JSON.parse(line);
    checkState(world);
    [world, watches] = [populated(), []];
  }
  assert.equal(Object.keys({}), []);
  assert.is(({} as Record<string, unknown>)['polluted'], undefined, 'no prototype was touched');
  // The requests are hostile, not hopeless: enough get through to try what lies behind the first checks.
  const passed = [...counts].filter(([status]) => status < 300).reduce((sum, [, count]) => sum + count, 0);
  for (const status of [400, 404, 405, 406, 409, 415, 422]) {
    assert.ok((counts.get(status) ?? 0) > 0, `some ${status}`);
  }
  assert.ok(passed > requests / 20, `${passed} passed`);
});

test.run();
