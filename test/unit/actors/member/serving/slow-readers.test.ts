// A list that is being sent keeps the objects that were replaced since it began.

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { cutShortOnFailure, dropStaleAnswers } from '../../../../../actors/member/serving/cut-short.ts';
import { CutShort } from '../../../../../cluster/protocol/cut-short.ts';

test('an answer is cut short once more has been replaced than its share of memory', () => {
  const core = { config: { heapBytesMax: 8_000 }, state: { usage: { retiredBytes: 0 } } };
  function* slices() {
    yield* ['first', 'second', 'third'];
  }
  function retire(bytes) {
    core.state.usage.retiredBytes += bytes;
    dropStaleAnswers(core);
  }
  const early = cutShortOnFailure(core, slices());
  early.next();
  retire(1_000);
  assert.is(early.next().value, 'second');
  const late = cutShortOnFailure(core, slices());
  late.next();
  retire(1);
  assert.throws(
    () => early.next(),
    (error) => error instanceof CutShort,
  );
  assert.equal([...late], ['second', 'third']);
});

test.run();
