// The mistakes in a workload that show before anything runs.

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { loadScenario } from '../../../../../sim/scenario/file/load.ts';

const sound = { add: 'POST http://web/{key} {value}', read: 'http://web/{key}' };
const load = (workload, rest) => loadScenario({ nodes: [{ name: 'a' }], workload, ...rest });

test('two lines make a workload, with or without keys', async () => {
  const { workload, durationMs } = await load(sound);
  assert.equal([workload.kind, workload.hasKeys, workload.withinMs, durationMs], ['values', true, 0, 30_000]);
  assert.is((await load({ add: 'db: add {value}', read: 'db: list' })).workload.hasKeys, false);
});

test('a module supplies the calls that are left out', async () => {
  const module = 'test/sim/programs/shelf-adapter.mjs';
  const { calls, views } = (await load({ module, read: [sound.read, module] })).workload;
  const names = [calls.login, calls.add, ...views].map(([{ target }]) => target.name ?? target.kind);
  assert.equal(names, ['connect', 'add', 'request', 'read']);
});

const mistakes = [
  [{ add: sound.add }, 'workload: give "read", or a "module"'],
  [{ ...sound, add: 'POST http://web/{key} {vaule}' }, 'workload.add: say where {value} goes'],
  [{ ...sound, add: 'POST http://web/ {value}' }, 'workload.add: say where {key} goes'],
  [{ ...sound, read: 'http://web/{key}?t={token}' }, 'workload.read: nothing fills in {token} here'],
  [{ ...sound, read: 'https://web/{key}' }, 'workload.read: "https://web/{key}" is no http:// URL'],
  [{ ...sound, read: { call: sound.read, values: 'items' } }, '"items" names no part of an answer'],
  [{ ...sound, read: { call: 'db: list {key}', status: 200 } }, 'is no URL, so it can\'t have "status"'],
  [{ ...sound, add: { call: 'POST http://web/{key}', json: { a: { value: null } } } }, 'put {value} in quotes'],
  [{ ...sound, add: { call: 'POST http://web/{key}', form: { a: { value: null } } } }, 'put a placeholder in quotes'],
  [{ ...sound, add: { call: sound.add, form: { a: '1' } } }, 'has two bodies'],
  [{ ...sound, write: sound.add }, 'workload.write: this needs "kind: register"'],
  [{ ...sound, kind: 'transactions' }, 'give "isolation"'],
  [{ module: 'nothing.mjs' }, 'workload.module: there is no file'],
];

test('a mistake is reported with its place', async () => {
  for (const [workload, message] of mistakes)
    assert.match(await load(workload).then(() => 'it loads', String), message);
  assert.match(await load(undefined, { dense: true }).catch(String), 'dense: this needs a "workload"');
});

test.run();
