// Which line of a program's output a report quotes.

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { errorIn, mostTelling } from '../../../../../../sim/scenario/runner/crashes/complaints.ts';

test('an exception is quoted, and not its stack', () => {
  const thrown = 'Unhandled exception. System.Text.Json.JsonException: The input has no tokens.';
  const stack = ['   at ThrowHelper.ThrowException(Reader& json)', '   --- End of inner exception stack trace ---'];
  assert.is(errorIn([thrown, ...stack]), thrown);
});

test('ordinary lines are no error, but the last one is better than nothing', () => {
  const lines = ['starting', 'listening on 80', ''];
  assert.equal([errorIn(lines), mostTelling(lines)], [undefined, 'listening on 80']);
});

test.run();
