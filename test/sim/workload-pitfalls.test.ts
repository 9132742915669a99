// Ordinary habits of applications and adapters, which must neither raise a false alarm nor hide a bug.

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { adapter, assertFails, changeOf, run, shelf, told, values } from './shelf.ts';

const calm = { faults: [] };
const refusalOf = (scenario) => run(scenario).then(told, String);

test('a limit on logins is no stall, and the client that has a session does the work', async () => {
  const result = await run(shelf('few logins', values, calm));
  assert.equal(told(result), []);
  assert.match(result.expectations.at(-1).actual, /^\d\d? in \d\d calls$/);
  await assertFails(shelf('few logins', values, { seed: 2 }));
});

test('a run in which most calls fail says why', async () => {
  const faults = [{ at: '1s', crash: 'pod shelf', inPlace: true, for: '20s', aim: 'none' }];
  const { expectations } = await run(shelf('', values, { faults, duration: '20s' }));
  assert.match(expectations.at(-1).actual, /calls; most failed, above all \w+: can't connect: ECONNREFUSED$/);
});

test('a queue that works through its backlog is no stall, however long that takes', async () => {
  await assertFails(shelf('slow worker', { ...values, within: '5s' }, calm));
});

test('nor is one that is busy with values whose callers have given up', async () => {
  await assertFails(shelf('unanswering worker', { ...values, within: '5s' }, calm));
});

test('a job that runs again long after its first result is doubled', async () => {
  await assertFails(shelf('late repeat', { ...values, within: '1m' }), /no value is doubled/);
});

test('a stall is no loss without "within" either', async () => {
  await assertFails(shelf('stuck'), /nothing arrives any more/);
});

test('an answer that is compressed unasked is unpacked', async () => {
  await assertFails(shelf('gzip'));
});

test('a page that the first try does not fill gets a note', async () => {
  const add = { ...values.add, call: 'POST http://shelf:8080/lists/all' };
  const read = { ...values.read, call: 'http://shelf:8080/lists/all' };
  const { notes } = await run(shelf('large pages', { ...values, add, read }, calm));
  assert.match(notes.join(), '"read" showed only 20 values');
});

test("a module's Response counts by its status, and gives its body", async () => {
  assert.match(await refusalOf(shelf('', { module: adapter, add: `${adapter}#addCarelessly` })), 'status 303');
  await assertFails(shelf('', { module: adapter, read: `${adapter}#readCarelessly` }));
});

test('a pool that all clients share stays open after an error', async () => {
  await assertFails(shelf('', { module: 'test/sim/programs/pool-adapter.mjs' }));
});

test('a name that two namespaces have means the one in default, and is otherwise refused', async () => {
  const inNamespace = (namespace, mistake) => {
    const [pod] = shelf(mistake).manifests;
    const volumes = [{ name: 'data', hostPath: { path: `/srv/${namespace}` } }];
    const own = { ...pod, metadata: { name: 'shelf', namespace }, spec: { ...pod.spec, volumes } };
    return namespace === 'default'
      ? [own]
      : [{ apiVersion: 'v1', kind: 'Namespace', metadata: { name: namespace } }, own];
  };
  const beside = (namespace) =>
    shelf('', values, { manifests: [...inNamespace('alpha', ''), ...inNamespace(namespace, 'doubled')] });
  await assertFails(beside('default'), /no value is doubled/);
  const faults = [{ at: '1s', kill: 'pod default/shelf' }];
  const gone = await run({ ...beside('default'), faults });
  assert.match(told(gone).join(), /^workload: work goes on after the faults: .*shelf has no address$/);
  assert.match(await refusalOf(beside('omega')), '"shelf" is in the namespaces alpha and omega');
});

test('a wrong port is not blamed on the name', async () => {
  assert.match(await refusalOf(shelf('', { ...values, read: 'http://shelf:80/{key}' })), 'Check the port');
});

test('the first try refuses transactions whose read sorts the list', async () => {
  const workload = { kind: 'transactions', module: adapter, isolation: 'read-committed' };
  assert.match(await refusalOf(shelf('sorted', workload)), 'in the order of adding');
});

test('a redirect to the login is blamed on the login', async () => {
  const { status: _status, ...add } = values.add;
  assert.match(await refusalOf(shelf('', { ...values, login: undefined, add })), 'The client is not logged in');
});

test("a form's field may be empty, but not a number that YAML may have changed", async () => {
  await assertFails(shelf('', { ...values, add: changeOf('lists', { note: null }) }, calm));
  assert.match(await refusalOf(shelf('', { ...values, add: changeOf('lists', { code: 7 }) })), 'likewise a number');
});

test.run();
