// Tests which requests the API client retries, on which server, and for how long.

import { once } from 'node:events';
import { createServer } from 'node:http';
import { Readable } from 'node:stream';
import { json, text } from 'node:stream/consumers';
import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { domainsAnnotation } from '../../../../cluster/state/ingress/domain-owners.ts';
import { startRestore } from '../../../../runtime/admin/backup/claim-restore.ts';
import { drain } from '../../../../runtime/admin/chores/drain.ts';
import { withProjectLock } from '../../../../runtime/admin/deploy/live/lock.ts';
import { releaseDomain } from '../../../../runtime/admin/ingress/release.ts';
import { computer, runOn } from '../../../../runtime/client/computer.ts';
import { requestLeave } from '../../../../runtime/client/leave.ts';
import { createOnce, NoAnswer, sendPatiently } from '../../../../runtime/client/repeats.ts';
import { createHttpTransport } from '../../../../runtime/client/transport.ts';
import { within } from '../../../../runtime/client/waiting.ts';
import { ApiError, createClient } from '../../../../sdk/client.ts';

const pods = '/api/v1/namespaces/default/pods';
const lost = new NoAnswer('lost', true);

function fakeClock() {
  let nowMs = 0;
  return { nowMs: () => nowMs, sleep: async (ms) => void (nowMs += ms) };
}

test('a request is repeated during an outage only if it had no effect, or is idempotent', async () => {
  for (const [method, path, body, failure, isRepeated] of [
    ['GET', pods, {}, lost, true],
    ['GET', pods, {}, 403, false],
    ['GET', pods, {}, new Error('a bug'), false],
    ['POST', pods, {}, lost, false],
    ['POST', pods, {}, 504, false],
    ['POST', pods, {}, 503, true],
    ['POST', pods, {}, 429, true],
    ['POST', pods, {}, new NoAnswer('refused', false), true],
    ['POST', `${pods}?dryRun=All`, {}, lost, true],
    ['POST', `${pods}/web/eviction`, {}, lost, true],
    ['POST', '/shoal/v1/volumes/tasks', { action: 'backup' }, 503, false],
    ['POST', '/shoal/v1/volumes/tasks', { action: 'restore-group' }, 503, true],
    ['POST', '/shoal/v1/volumes/tasks', { action: 'restore' }, lost, false],
    ['DELETE', '/apis/images.shoal.dev/v1/images/web?tag=1', {}, lost, false],
    ['DELETE', `${pods}/web`, {}, lost, true],
    ['POST', '/shoal/v1/points/shop/take', { name: 'one' }, lost, true],
    ['POST', '/shoal/v1/leave', {}, lost, false],
    ['POST', '/shoal/v1/leave', { name: 'a' }, lost, true],
  ]) {
    let attempts = 0;
    async function send() {
      attempts += 1;
      if (failure instanceof Error) throw failure;
      return { status: failure, body: 'not JSON' };
    }
    const patience = { outageMs: 3, pollMs: 1, statuses: [429, 503, 504], clock: fakeClock() };
    await sendPatiently({ method, path, body: JSON.stringify(body) }, send, patience).catch(String);
    assert.is(attempts, isRepeated ? 4 : 1, `${method} ${path} after ${failure}`);
  }
});

test('`shoal leave` succeeds if a node that the status listed is already gone, but fails for an unknown name', async () => {
  const client = { send: async () => ({ status: 404, body: '{"message":"no such member"}' }) };
  assert.is(await requestLeave(client, { name: 'a' }, 'a'), 'a has left the cluster');
  assert.is(await requestLeave(client, { name: 'typo' }).catch(String), 'Error: no such member');
});

/** A cluster whose answer to the first restore request is `failure`. `effect` is what that request has left behind. */
function restoreCluster(failure, effect, before = {}) {
  let held = before;
  const cluster = { posts: 0 };
  async function send(method, path) {
    const answer = (status, body) => ({ status, body: JSON.stringify(body) });
    if (path === '/shoal/v1/volumes') return answer(200, { tasks: held.tasks ?? [] });
    if (method === 'GET') return answer(held.claim ? 200 : 404, held.claim ?? {});
    cluster.posts += 1;
    if (cluster.posts > 1) return effect ? answer(409, {}) : answer(200, replacement('second'));
    held = effect ?? before;
    throw failure;
  }
  const client = { send, json: async (...call) => JSON.parse((await send(...call)).body) };
  return Object.assign(cluster, {
    restore: (inPlace) => startRestore(client, { action: 'restore', claim: 'shop/data', inPlace }),
  });
}

const claim = { namespace: 'shop', name: 'data', uid: 'c' };
const replacement = (uid, phase = 'preparing') => ({ action: 'replace', metadata: { uid }, claim, phase });

test('a restore whose answer was lost is found and not started again, even if it has finished', async () => {
  for (const failure of [lost, new ApiError(503, {}), new ApiError(504, {})]) {
    for (const phase of ['preparing', 'done']) {
      const inPlace = restoreCluster(failure, { tasks: [replacement('first', phase)] });
      assert.equal([await inPlace.restore(true), inPlace.posts], [replacement('first', phase), 1]);
    }
    const copy = restoreCluster(failure, { claim: { metadata: claim } });
    assert.equal([await copy.restore(false), copy.posts], [{ action: 'restore', claim }, 1]);
  }
});

test("a restore that never arrived is sent again, and an earlier restore's task is not mistaken for it", async () => {
  for (const inPlace of [true, false]) {
    const cluster = restoreCluster(lost, null, { tasks: [replacement('earlier', 'done')] });
    assert.equal([await cluster.restore(inPlace), cluster.posts], [replacement('second'), 2]);
  }
});

test('a restore that is refused at once fails, although its claim exists', async () => {
  const refusal = new ApiError(409, { message: 'claim shop/data already exists' });
  const cluster = restoreCluster(refusal, null, { claim: { metadata: claim } });
  assert.is(await cluster.restore(false).catch((error) => error), refusal);
});

test('`shoal ingress release` succeeds after a conflict only if the domain is free', async () => {
  const conflict = new ApiError(409, {});
  const namespace = (domains) => ({ metadata: { name: 'shop', annotations: { [domainsAnnotation]: domains } } });
  const releasedTo = (domains) =>
    releaseDomain(
      {
        list: async ({ kind }) => ({ items: kind === 'Namespace' ? [namespace('a.test,b.test')] : [] }),
        update: () => Promise.reject(conflict),
        get: async () => namespace(domains),
        request: async () => ({ items: [] }),
      },
      'a.test',
    ).catch((error) => error);
  assert.is(await releasedTo('b.test'), 'shop');
  assert.is(await releasedTo('a.test,b.test'), conflict);
});

test("a drain's repeated deletion of a pod spares its replacement of the same name", async () => {
  const ownerReferences = [{ apiVersion: 'example.com/v1', kind: 'Database', name: 'db', uid: 'db', controller: true }];
  const podWith = (uid) => ({
    metadata: { namespace: 'default', name: 'db-0', uid, ownerReferences },
    spec: { containers: [] },
  });
  let pod = podWith('old');
  const deleted = [];
  function remove(body = '{}') {
    const { uid = pod.metadata.uid } = JSON.parse(body).preconditions ?? {};
    if (uid !== pod.metadata.uid) return { status: 409, body: '{}' };
    deleted.push(uid);
    pod = podWith('replacement');
    return { status: 200, body: '{}' };
  }
  async function request({ method, path, body }) {
    // Every deletion arrives twice, as after a lost answer.
    if (method === 'DELETE') return [remove(body), remove(body)][1];
    const items = path.startsWith('/api/v1/pods?') ? [pod] : [];
    const resources = [
      { kind: 'PodDisruptionBudget', name: 'poddisruptionbudgets', namespaced: true },
      { kind: 'Pod', name: 'pods', namespaced: true },
    ];
    return { status: 200, body: JSON.stringify({ metadata: {}, items, resources, volumes: [] }) };
  }
  const site = { api: createClient({ request }, 'test'), clock: fakeClock(), timing: { pollMs: 1 }, print() {} };
  await drain(site, { node: 'a', staying: [{ kind: 'last-copy', subject: 'claim/default/other' }] });
  assert.equal(deleted, ['old']);
});

test("a project's lock is renewed even if the answers to two renewals in a row are lost", async () => {
  let lease = null;
  let losses = 0;
  const server = createServer(async (request, response) => {
    const answer = (status, body) => response.writeHead(status).end(JSON.stringify(body));
    if (request.url.startsWith(pods)) return answer(200, {});
    if (request.method === 'GET') return answer(lease ? 200 : 404, lease ?? {});
    const sent = await json(request);
    const version = Number(lease?.metadata.resourceVersion ?? 0);
    lease = { ...sent, metadata: { ...sent.metadata, resourceVersion: `${version + 1}` } };
    // After a lost answer, the client repeats its write, which then conflicts with the first one.
    if (request.method === 'PUT' && losses++ < 2) return answer(409, {});
    answer(200, lease);
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  const endpoint = { servers: [`http://127.0.0.1:${server.address().port}`], credentials: () => ({ token: '' }) };
  try {
    // With a duration of 0, every write renews the lock first.
    const options = { holder: 'deploy', waiting() {}, durationMs: 0 };
    await withProjectLock(endpoint, 'default', options, (client) => client.request('PATCH', `${pods}/web`, {}));
    assert.ok(losses > 2);
    assert.is(lease.spec.holderIdentity, '');
  } finally {
    server.close().closeAllConnections();
  }
});

test('createOnce treats a 409 as success only if the response to an earlier attempt was lost', async () => {
  const conflict = new ApiError(409, {});
  const outcomeOf = (failures, found) =>
    createOnce(
      () => Promise.reject(failures.shift()),
      async () => found.shift(),
    ).catch((error) => error);
  assert.is(await outcomeOf([conflict], ['theirs']), conflict);
  assert.is(await outcomeOf([lost, conflict], [null, 'ours']), 'ours');
  assert.is(await outcomeOf([lost, lost, lost], [null, null, null]), lost);
});

test('a write is retried on a second server only if the guard still allows it', async () => {
  const asked = [];
  const server = createServer(({ url }, response) => {
    asked.push(url.split('/')[1]);
    if (url.startsWith('/dying')) response.destroy();
    else response.end('{}');
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  const servers = ['dying', 'healthy'].map((name) => `http://127.0.0.1:${server.address().port}/${name}`);
  async function askedFor(options, ...methods) {
    const transport = createHttpTransport({ servers, credentials: () => ({ token: '' }) }, options);
    for (const method of methods) await transport.request({ method, path: pods }).catch(String);
    return asked.splice(0);
  }
  async function prepare() {
    if (asked.length > 0) throw new Error('the lock is lost');
  }
  const guard = { prepare, write: (request, attempt) => attempt(request) };
  try {
    assert.equal(await askedFor({}, 'GET', 'GET'), ['dying', 'healthy', 'healthy']);
    assert.equal(await askedFor({}, 'PATCH'), ['dying']);
    assert.equal(await askedFor({ repeatsWrites: true }, 'PATCH'), ['dying', 'healthy']);
    assert.equal(await askedFor({ repeatsWrites: true }, 'POST'), ['dying']);
    assert.equal(await askedFor({ repeatsWrites: true, guard }, 'PATCH'), ['dying']);
  } finally {
    server.close().closeAllConnections();
  }
});

test('a request times out if the body of its answer never ends', async () => {
  const server = createServer((_, response) => response.write('{'));
  await once(server.listen(0, '127.0.0.1'), 'listening');
  const endpoint = { servers: [`http://127.0.0.1:${server.address().port}`], credentials: () => ({ token: '' }) };
  try {
    const transport = createHttpTransport(endpoint, { silenceMs: 0, attemptMs: 100 });
    assert.instance(await transport.request({ method: 'GET', path: pods }).catch((error) => error), NoAnswer);
  } finally {
    server.close().closeAllConnections();
  }
});

test("a deletion's options reach the server", async () => {
  const server = createServer(async (request, response) => response.end(await text(request)));
  await once(server.listen(0, '127.0.0.1'), 'listening');
  const endpoint = { servers: [`http://127.0.0.1:${server.address().port}`], credentials: () => ({ token: '' }) };
  try {
    const body = JSON.stringify({ preconditions: { uid: 'é' } });
    const answer = await createHttpTransport(endpoint).request({ method: 'DELETE', path: `${pods}/web`, body });
    assert.equal([answer.status, answer.body], [200, body]);
  } finally {
    server.close().closeAllConnections();
  }
});

test('each member gets a short try, and one that is only slow then gets the full time', async () => {
  const tries = [];
  async function exchange(_endpoint, server, _request, { connectMs }) {
    tries.push(`${new URL(server).host} ${connectMs ?? 'full'}`);
    if (server.includes('stopped')) throw new NoAnswer('refused', false, true);
    if (connectMs !== undefined) throw new NoAnswer('timed out', false);
    return Object.assign(Readable.from(['{}']), { statusCode: 200, headers: {} });
  }
  const transport = createHttpTransport({ servers: ['https://stopped', 'https://slow'] });
  const answer = await runOn({ ...computer(), exchange }, () => transport.request({ method: 'POST', path: pods }));
  assert.equal([answer.status, tries], [200, ['stopped 3000', 'slow 3000', 'slow full']]);
});

test('`within` runs its check immediately and also at the deadline, and accepts 0 as a result', async () => {
  const pace = { pollMs: 5, timeoutMs: 10, clock: fakeClock() };
  const times = [];
  assert.is(await within(pace, (waitedMs) => void times.push(waitedMs())), null);
  assert.equal(times, [0, 5, 10]);
  assert.is(await within(pace, (waitedMs) => waitedMs() === 10 && 0), 0);
});

test.run();
