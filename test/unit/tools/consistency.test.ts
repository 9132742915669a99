// The checks of the consistency trial, on small histories.

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { patchedSources } from '../../../sim/swarm/mutants/mutant.ts';
import { checkHistory } from '../../trials/consistency/check.ts';
import { plants, smallLog } from '../../trials/consistency/patches.ts';

const call = (ms) => ({ peer: 'p', calledMs: ms, returnedMs: ms + 1 });
const request = (ms, key, operation, revision) => ({
  type: 'request',
  ...call(ms),
  key,
  operation,
  version: revision && { key, revision, value: operation.value },
});
const list = (ms, revision, items, more) => ({ type: 'list', ...call(ms), revision, items, keys: null, ...more });
const event = (type, version) => ({ type, watcher: 'w', peer: 'p', version });

const a1 = { key: 'a', revision: 2, value: 'v1' },
  a2 = { key: 'a', revision: 3, value: 'v2' },
  gone = { key: 'a', revision: 5, value: null };
const writes = [
  list(0, 1, [], { watcher: 'w' }),
  request(10, 'a', { op: 'create', value: 'v1', answer: 'ok' }, 2),
  request(20, 'a', { op: 'write', value: 'v2', answer: 'ok' }, 3),
];
const watched = [event('ADDED', a1), event('MODIFIED', a2)];
const bookmark = (revision) => event('BOOKMARK', { revision, value: null });

for (const [name, facts, expected] of [
  ['a clean history', [...watched, list(30, 4, [a2], { keys: ['a'] }), event('DELETED', gone), list(40, 5, [])], []],
  ['an old list that was asked for', [list(30, 2, [a1])], []],
  ['a deletion that no watch saw', [...watched, list(30, 5, [])], []],
  ['a watcher that lists again', [list(30, 3, [a2], { watcher: 'w' }), event('DELETED', gone)], []],
  [
    'a write that takes effect after its timeout',
    [
      request(30, 'a', { op: 'write', value: 'v3', answer: 'unknown' }),
      request(40, 'a', { op: 'read', value: 'v2' }, 3),
      request(50, 'a', { op: 'read', value: 'v3' }, 4),
    ],
    [],
  ],
  ['a stale read', [request(30, 'a', { op: 'read', value: 'v1' }, 2)], ['no order explains']],
  ['a stale list', [list(30, 2, [a1], { keys: ['a'] })], ['no order explains', 'answered a list at 2, after 3']],
  ['a torn list', [list(30, 3, [a1])], ['listed a=v1@2 at 3; expected a=v2@3']],
  ['a list that leaves out a key', [...watched, bookmark(4), list(30, 4, [])], ['listed nothing at 4']],
  ['a revision used twice', [request(30, 'b', { op: 'create', value: 'v3', answer: 'ok' }, 3)], ['and b=v3@3']],
  ['a dropped event', [event('MODIFIED', a2)], ['missed a=v1@2']],
  ['an early bookmark', [watched[0], bookmark(3)], ['missed a=v2@3']],
  ['a repeated event', [...watched, watched[1]], ['went back']],
  ['an event of the wrong type', [watched[0], event('ADDED', a2)], ['wrong type']],
]) {
  test(`${name} is ${expected.length === 0 ? 'accepted' : 'found'}`, () => {
    const found = Object.values(checkHistory([...writes, ...facts])).flat();
    assert.equal(
      found.map((text) => expected.find((part) => text.includes(part)) ?? text),
      expected,
    );
  });
}

test("the trial's patches fit the sources", () => {
  for (const plant of Object.values(plants)) assert.is(patchedSources({ edits: [...smallLog, plant] }).size, 4);
});

test.run();
