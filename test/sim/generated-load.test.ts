// A scenario's `workload` on JavaScript programs: each check fails on its mistake, and a sound program passes.

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { runScenario, scenarioPage } from '../../sim/index.ts';
import { adapter, assertFails, changeOf, failuresOf, login, readOf, run, shelf, told, values } from './shelf.ts';

test('a sound program passes, although the power cut ends its sessions', async () => {
  const result = await run(shelf('', { ...values, read: [readOf('lists'), readOf('copy')] }));
  assert.equal(told(result), []);
  assert.is(result.expectations.length, 7);
  assert.match(result.expectations.at(-1).actual, /^\d\d? in \d\d calls$/);
});

test('a lost value has a story, which repeats and is on the page', async () => {
  const result = await runScenario(shelf('unsynced'), { record: 'events' });
  const [{ expected, story }, ...others] = failuresOf(result);
  assert.equal([expected, others, result.repeats], ['workload: no value is lost', [], true]);
  const lines = story.map(({ text }) => text).join('\n');
  assert.match(
    lines,
    /^client \d sends value\d+ for key\d+\nshelf acknowledges it\n(.*last to see it\n)?FAULT kill node server/,
  );
  assert.match(lines, /reads key\d+ from shelf, and gets /);
  assert.match(scenarioPage(result), /<\/button> shelf acknowledges it<\/li>/);
  assert.ok(result.recording.peers.includes('workload'));
});

test("a page has the workload's own values, but the application's answers only with payloads", async () => {
  const scenario = shelf('', { ...values, login: [...login, login[0]] });
  const marksOf = async (record) => {
    const { strings } = (await runScenario(scenario, { record })).recording;
    return strings.filter((text) => text.startsWith('client ')).join('\n');
  };
  const marks = await marksOf('events');
  assert.match(marks, /^client \d key\d+ gives "value\d+( value\d+)*"$/m);
  assert.not.match(marks, /token|items/);
  assert.match(await marksOf('payloads'), 'name="token"');
});

test('stale, doubled, foreign and one-sided values each fail their check', async () => {
  await assertFails(shelf('stale'), /no read is stale: value\d+ was acknowledged, but a later read lacked it/);
  await assertFails(shelf('doubled'), /no value is doubled: value\d+ was sent once, but shows 2 times/);
  await assertFails(shelf('foreign'), /foreign value: a read of key\d+ returned value\d+, which was added to key/);
  const views = { ...values, read: [readOf('lists'), readOf('copy')] };
  await assertFails(shelf('partial', views), /in all views: value\d+ shows elsewhere, but not in .*copy/);
});

test('"within" and "twice" allow delays and repeats', async () => {
  await assertFails(shelf('slow', { ...values, within: '1s' }));
  await assertFails(shelf('doubled', { ...values, twice: 'allowed' }));
});

test('"within" does not excuse a replica that lacks values for good', async () => {
  assert.match(told(await run(shelf('replica', { ...values, within: '1m' }))).join(), 'still missing from some reads');
});

test('a status 404 can stand for an empty key', async () => {
  assert.match(await run(shelf('not found')).catch(String), /for a key without values: status 404\nAdd "status/);
  await assertFails(shelf('not found', { ...values, read: { ...values.read, status: [200, 404] } }));
});

test('transactions that can only read any more are a stall', async () => {
  const result = await run(shelf('read-only', { kind: 'transactions', module: adapter, isolation: 'read-committed' }));
  assert.match(told(result).join(), 'work goes on after the faults: commit still fails');
});

test('a stall is no loss, whether or not a new value ends it, and neither is an error', async () => {
  const queue = { ...values, within: '20s' };
  await assertFails(shelf('stuck', queue), /work goes on after the faults: nothing arrives any more/);
  await assertFails(shelf('asleep', queue), /work goes on .* did only once a new value was added/);
  await assertFails(shelf('failing'), /work goes on after the faults: read still fails after .*: status 500/);
});

test('a run in which no value arrives does not pass', async () => {
  const faults = [{ at: 0, crash: 'pod shelf', inPlace: true, for: '5s', aim: 'none' }];
  await assertFails(shelf('', values, { faults }), /values arrive: 0 in/);
});

test('the first try says what is wrong with the calls', async () => {
  const { status: _status, ...plainAdd } = values.add;
  const flaws = [
    ['', { ...values, read: 'http://shelve:8080/{key}' }, /shelve has no address\nName one of shelf/],
    ['', { ...values, add: plainAdd }, /add \(POST .*\) fails: status 303, to \/lists\/key\d+\nIf that means success/],
    ['', { ...values, login: undefined }, /add \(POST .*\) fails: the answer lacks "\/lists\/"/],
    ['', { ...values, read: 'http://shelf:8080/lists/x{key}' }, /had not shown after 10 s[^]*gave "{"items":\[\]}"/],
    ['paged', values, /only 5 of 10 values/],
    ['slow', values, /did not show at once, but within \d+ ms/],
    ['always doubled', values, /shows 2 times.*twice: allowed/],
    ['', { module: adapter, add: `${adapter}#put` }, /shelf-adapter.mjs exports no function "put"/],
    ['', { module: 'test/sim/programs/shelf.mjs' }, /can't load shelf.mjs: ENOENT/],
  ];
  for (const [mistake, workload, pattern] of flaws) {
    const message = await run(shelf(mistake, workload)).then(told, String);
    assert.match(String(message), pattern, message);
  }
  assert.match(await run(shelf('', values, { images: [] })).catch(String), 'no program would answer');
});

test('a module gets the simulated network, and a new connection after an error', async () => {
  await assertFails(shelf('', { module: adapter }));
  // The seed decides what the power cut keeps.
  await assertFails(shelf('unsynced', { module: adapter }, { seed: 3 }), /no value is lost/);
});

test('transactions that isolate nothing fail, and those under one lock pass', async () => {
  const dense = { faults: [], dense: true, duration: '1s' };
  const transactions = (module, isolation) => shelf('', { kind: 'transactions', module, isolation }, dense);
  await assertFails(transactions(adapter, 'serializable'), /transactions keep the level serializable: .*T\d+/);
  await assertFails(transactions('test/sim/programs/locking-adapter.mjs', 'strict-serializable'));
});

test('a committed transaction that a power cut undoes is lost', async () => {
  const result = await run(shelf('unsynced', { kind: 'transactions', module: adapter, isolation: 'read-committed' }));
  assert.match(told(result).join('\n'), /no value is lost: T\d+ committed value\d+ to key\d+, but it is gone/);
});

test('a register must be linearizable', async () => {
  const swap = changeOf('register', { from: '{from}' });
  const register = { kind: 'register', login, write: changeOf('register'), swap, read: readOf('register') };
  await assertFails(shelf('', register));
  await assertFails(shelf('stale', register), /the register is linearizable: no order of the calls on key\d+ explains/);
  const blindSwap = { ...register, swap: changeOf('register', { unused: '{from}' }) };
  assert.match(await run(shelf('', blindSwap)).catch(String), 'swap succeeds although');
});

test.run();
