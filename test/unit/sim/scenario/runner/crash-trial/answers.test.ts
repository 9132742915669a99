// How steps are written, and how the output of looks is compared.

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { createRandom } from '../../../../../../cluster/random.ts';
import {
  allowing,
  answerOf,
  fits,
  lacksCommonWords,
  lacksOldAndNew,
} from '../../../../../../sim/scenario/runner/crash-trial/answers.ts';

const shown = (text) => ({ isOk: true, text });

test('only the words that differ between clean runs are ignored', () => {
  const row = (id, time, name) => shown(`{"id":"${id}","at":"${time}","name":"${name}"}`);
  const answer = allowing(
    answerOf(row('a1-b2', '2026-01-01T00:00:01Z', 'x')),
    row('c3-d4', '2026-01-02T01:01:02Z', 'x'),
  );
  assert.ok(fits(answer, row('e5-f6', '2030-01-01T00:00:00Z', 'x')));
  assert.not(fits(answer, row('a1-b2', '2026-01-01T00:00:01Z', 'y')));
  assert.not(fits(answerOf(shown('{"sum":5}')), shown('{"sum":-5}')));
  assert.not(fits(answerOf(shown('a')), shown('a\n\0\0')));
  assert.not(fits(answerOf(shown('a')), { isOk: false, text: 'a' }));
});

test('a widened answer fits every output that it was widened for', () => {
  const random = createRandom(1);
  const draw = () => shown(Array.from({ length: random.below(6) }, () => 'abc'[random.below(3)]).join(' '));
  for (let round = 0; round < 2_000; round += 1) {
    const outputs = [draw(), draw(), draw()];
    const answer = outputs.slice(1).reduce(allowing, answerOf(outputs[0]));
    for (const each of outputs) assert.ok(fits(answer, each), JSON.stringify(outputs));
  }
});

test('older data is what was there both before and after the step', () => {
  const [before, after] = ['a b old', 'a b c d'].map((text) => answerOf(shown(text)));
  assert.not(lacksCommonWords(before, after, shown('a b c')));
  assert.ok(lacksCommonWords(before, after, shown('b c d')));
});

test('an overwritten value is lost only if nothing stands in its place', () => {
  const isLost = (before, after, seen) => lacksOldAndNew(answerOf(shown(before)), answerOf(shown(after)), shown(seen));
  assert.ok(isLost('page: one', 'page: two', 'page:'));
  assert.ok(isLost('one', 'two', 'no such page'));
  assert.not(isLost('count 0', 'count 2', 'count 1'));
  assert.not(isLost('one', 'two three four', 'two three'));
  assert.not(isLost('a', 'a b c d', 'a pending'));
});

test.run();
