// Tests from which copy a mounted replicated volume is read.

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { hasBetterReader, readerOf } from '../../../../actors/agents/replicated/reader.ts';

const states = {
  good: { role: 'member', inSync: true },
  suspect: { role: 'member', inSync: true, suspect: 'disputed' },
  learning: { role: 'learner', inSync: false },
};

/** The pod runs on `own`. */
const recordWith = (own, primary, other) => ({
  primary: 'primary',
  copies: Object.entries({ other, own, primary }).map(([node, state]) => ({ node, ...states[state] })),
});

test("a node reads its own copy, or else the primary's, or else another that is in sync and not suspect", () => {
  const reader = (...copies) => readerOf(recordWith(...copies), 'own');
  assert.is(reader('good', 'good', 'good'), 'own');
  assert.is(reader('learning', 'good', 'good'), 'primary');
  assert.is(reader('suspect', 'good', 'good'), 'primary');
  assert.is(reader('suspect', 'suspect', 'good'), 'other');
  assert.is(reader('suspect', 'suspect', 'learning'), 'primary');
});

test('a writer is replaced when its copy becomes suspect or the local one is cleared, if that helps', () => {
  const isReplaced = (reader, ...copies) => hasBetterReader(recordWith(...copies), 'own', { reader });
  assert.ok(isReplaced('own', 'suspect', 'good', 'good'));
  assert.ok(isReplaced('primary', 'learning', 'suspect', 'good'));
  assert.ok(isReplaced('primary', 'good', 'good', 'good'));
  assert.not.ok(isReplaced('own', 'suspect', 'suspect', 'suspect'));
  assert.not.ok(isReplaced('other', 'suspect', 'good', 'good'));
});

test('a new writer is never replaced for its choice of a copy', () => {
  const names = Object.keys(states);
  for (const own of names)
    for (const primary of ['good', 'suspect'])
      for (const other of names) {
        const record = recordWith(own, primary, other);
        assert.not.ok(
          hasBetterReader(record, 'own', { reader: readerOf(record, 'own') }),
          `${own} ${primary} ${other}`,
        );
      }
});

test.run();
