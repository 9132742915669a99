// Writes that a command has given up, and that reach the cluster after its later ones.

import { Readable } from 'node:stream';
import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { withClaimPlace } from '../../runtime/admin/compose/claim-place.ts';
import { patientProjectClient, projectClient } from '../../runtime/admin/deploy/live/client.ts';
import { withHoldersFence, withProjectLock } from '../../runtime/admin/deploy/live/lock.ts';
import { namespaceOf } from '../../runtime/admin/deploy/translate/translate.ts';
import { computer, runOn } from '../../runtime/client/computer.ts';
import { NoAnswer } from '../../runtime/client/repeats.ts';
import { accepted, calmPlan, createScene } from './world.ts';

const maps = '/api/v1/namespaces/default/configmaps';
const lease = '/apis/coordination.k8s.io/v1/namespaces/default/leases/shoal-deploy';
const map = (name, value) => ({ apiVersion: 'v1', kind: 'ConfigMap', metadata: { name }, data: { value } });

/** A cluster behind a network that holds back the next request that `hold` names. */
function site() {
  const scene = createScene(calmPlan(1, 1));
  scene.form();
  const held = [];
  let isHeld = () => false;

  function begin({ method, path: url, body, contentType }) {
    const [path, query = ''] = url.split('?');
    const headers = { 'content-type': contentType ?? 'application/json' };
    const pending = {};
    const request = { method, path, query, headers, body: body === undefined ? null : Buffer.from(body) };
    scene.world.request(1, request, { answer: (given) => (pending.answer = given), broken() {} });
    return pending;
  }
  function finish(pending) {
    scene.until('an answer', () => pending.answer !== undefined, 60_000);
    return pending.answer;
  }
  async function exchange(_endpoint, _server, request) {
    if (isHeld(request)) {
      isHeld = () => false;
      held.push(request);
      throw new NoAnswer('timed out', true);
    }
    const { status, body } = finish(begin(request));
    return Object.assign(Readable.from([body]), { statusCode: status, headers: {} });
  }
  const simulated = {
    ...computer(),
    exchange,
    nowMs: scene.nowMs,
    sleep: async (ms) => scene.pass(ms),
    every: () => () => {},
  };
  const options = { holder: 'test', waiting() {} };
  const endpoint = { servers: ['http://a'] };
  return {
    scene,
    begin,
    finish,
    held,
    locked: (work) => runOn(simulated, () => withProjectLock(endpoint, 'default', options, work)),
    beside: (work) =>
      runOn(simulated, () =>
        withHoldersFence(endpoint, 'default', options, (guard) =>
          work(patientProjectClient(endpoint, guard, () => {})),
        ),
      ),
    unlocked: (work) => runOn(simulated, () => work(projectClient(endpoint))),
    hold: (method, part) => (isHeld = (request) => request.method === method && request.path.includes(part)),
    deliver: () => finish(begin(held.shift())).status,
    valueOf: (name) => scene.call(1, 'GET', `${maps}/${name}`).object.data?.value,
  };
}

test('a fence refuses a late patch, apply or deletion', async () => {
  const { locked, hold, deliver, valueOf } = site();
  await locked(async (client) => {
    await client.create(map('a', 'first'));
    for (const write of [() => client.patch(map('a'), map('a', 'early')), () => client.apply(map('a', 'early'))]) {
      hold('PATCH', maps);
      await write();
      await client.apply(map('a', 'later'));
      assert.equal([deliver(), valueOf('a')], [412, 'later']);
    }
    hold('DELETE', maps);
    await client.delete(map('a'));
    await client.create(map('a', 'again'));
    assert.equal([deliver(), valueOf('a')], [412, 'again']);
  });
});

test("a fence refuses a late creation, and a late request to one of Shoal's own routes", async () => {
  const { scene, locked, hold, deliver, valueOf } = site();
  const schedule = '/shoal/v1/backup/schedule';
  const destination = { key: 'a2V5', repository: null, directory: '/backups' };
  await locked(async (client) => {
    hold('POST', maps);
    await client.create(map('a', 'first'));
    await client.delete(map('a'));
    assert.equal([deliver(), valueOf('a')], [412, undefined]);
    hold('PATCH', schedule);
    await client.request('PATCH', schedule, { destination, keep: 3 });
    await client.request('PATCH', schedule, { keep: 9 });
    assert.is(deliver(), 412);
  });
  assert.is(scene.call(1, 'GET', '/shoal/v1/status').object.backups[0].schedule.keep, 9);
});

test('the fence is checked in the entry of the write, on any route', async () => {
  const { scene, begin, finish, valueOf } = site();
  const spec = { holderIdentity: 'me', leaseTransitions: 1 };
  accepted(
    scene.call(1, 'POST', lease.replace('/shoal-deploy', ''), { metadata: { name: 'shoal-deploy' }, spec }),
    201,
  );
  const destination = { key: 'a2V5', repository: null, directory: '/backups' };
  const send = (method, path, body) =>
    begin({ method, path, body: JSON.stringify(body), contentType: 'application/merge-patch+json' });
  accepted(scene.call(1, 'POST', maps, map('a', 'first')), 201);
  // The writes are admitted while the raise is on its way into the log.
  scene.strike({ kind: 'slow-disk', peer: 1, conditions: { syncMsMin: 300, syncMsMax: 300 }, forMs: 5_000 });
  const raise = send('PATCH', lease, { spec: { leaseTransitions: 2 } });
  scene.pass(100);
  assert.is(raise.answer, undefined);
  const writes = [
    send('PATCH', `${maps}/a?projectFence=default/1/me`, map('a', 'late')),
    send('PATCH', '/shoal/v1/backup/schedule?projectFence=default/1/me', { destination }),
  ];
  assert.equal(
    [raise, ...writes].map((each) => finish(each).status),
    [200, 412, 412],
  );
  assert.is(valueOf('a'), 'first');
  for (const fence of ['', 'default/2', 'default/x/me', 'Not_a_name/2/me', 'default/2/me&projectFence=default/2/me'])
    assert.is(finish(send('PATCH', `${maps}/a?projectFence=${fence}`, {})).status, 400, fence);
});

test('a write that was refused because of a concurrent one is sent again', async () => {
  const { locked, hold, valueOf } = site();
  const names = ['a', 'b', 'c', 'd'];
  await locked(async (client) => {
    hold('PATCH', maps);
    await Promise.all(names.map((name) => client.apply(map(name, name))));
  });
  assert.equal(names.map(valueOf), names);
});

test("a cancellation doesn't wait for the lock, and can't act under a later holder", async () => {
  const { locked, beside, hold, deliver, valueOf } = site();
  const cancel = async (value) => {
    hold('PATCH', maps);
    await beside((client) => client.apply(map('a', value)));
    assert.is(valueOf('a'), value);
  };
  await cancel('while the lock is free');
  await locked(() => cancel('beside a holder'));
  await locked(async (client) => {
    await client.apply(map('a', 'later'));
    assert.equal([deliver(), deliver(), valueOf('a')], [412, 412, 'later']);
  });
});

test("a late creation of a project's namespace changes nothing in it", async () => {
  const { scene, unlocked, hold, deliver } = site();
  const namespace = namespaceOf({ namespace: 'shop' });
  const read = () => scene.call(1, 'GET', '/api/v1/namespaces/shop').object;
  await unlocked(async (client) => {
    hold('PATCH', '/namespaces/shop');
    await client.apply(namespace).catch(() => client.apply(namespace));
    await client.patch(namespace, { metadata: { labels: { team: 'a' }, annotations: { note: 'b' } } });
  });
  const before = read();
  assert.equal([deliver(), read()], [200, before]);
});

test("a late `exec` of one import doesn't reach the pod of the next", async () => {
  const { scene, begin, finish, locked } = site();
  const pod = '/api/v1/namespaces/default/pods/shoal-data';
  const access = { claim: 'data', title: 'data', existing: new Set(), waiting() {} };
  /** Calls `look` once the import has created its pod, and ends the import. */
  async function startImport(look) {
    const signal = {
      throwIfAborted() {
        look();
        throw new Error('interrupted');
      },
    };
    const failure = await locked((client) =>
      withClaimPlace({ client, namespace: 'default' }, { ...access, signal }),
    ).catch(String);
    assert.is(failure, 'Error: interrupted');
  }
  let container;
  await startImport(() => (container = scene.call(1, 'GET', pod).object.spec.containers[0].name));
  await startImport(() => {
    const answer = finish(begin({ method: 'GET', path: `${pod}/exec?container=${container}&command=commit` }));
    assert.match(answer.body, `container ${container} is not valid for pod shoal-data`);
  });
});

test('a holder of release 0.7.0, which drops the count, revokes the writes of the one before', async () => {
  const { scene, locked, valueOf } = site();
  const failure = await locked(async (client) => {
    const { object } = scene.call(1, 'GET', lease);
    accepted(scene.call(1, 'PUT', lease, { ...object, spec: { holderIdentity: 'older' } }), 200);
    await client.apply(map('a', 'late'));
  }).catch(String);
  assert.match(failure, 'another command has taken over');
  assert.is(valueOf('a'), undefined);
});

test.run();
