// Which line of a program's output a report quotes.

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { errorIn, mostTelling } from '../../../../../../sim/scenario/runner/crash-trial/complaints.ts';

test('an exception is quoted, and not its stack', () => {
  const thrown = 'Unhandled exception. System.Text.Json.JsonException: The input has no tokens.';
  const stack = ['   at ThrowHelper.ThrowException(Reader& json)', '   --- End of inner exception stack trace ---'];
  assert.is(errorIn([thrown, ...stack]), thrown);
});

test("a Go program's last words are quoted, and not the calls that print them", () => {
  const stack = [
    'goroutine 1 [running]:',
    'example.com/store/glog.Fatalf(...)',
    '\t/src/store/glog/fatal.go:1141',
    'example.com/store.(*Volume).loadOrFail(0xc000120000, {0x4a, 0x7})',
    '\t/src/store/errors.go:88 +0x1a5',
    'panic({0x4b2f60?, 0xc000012345?})',
  ];
  for (const words of ['F0101 00:00:20.100000 volume.go:88 volume 7 has version 0', 'panic: index out of range'])
    assert.is(errorIn([words, ...stack]), words);
});

test('a refusal among the last lines is quoted, but an early warning is not', () => {
  const reason = 'could not stat config file "/etc/app.conf": No such file or directory (2)';
  assert.is(mostTelling(['starting', reason, 'stopped.', 'nothing to destroy.']), reason);
  assert.is(
    mostTelling(['Could not determine the host name', 'a', 'b', 'c', 'd', 'already running']),
    'already running',
  );
});

test('ordinary lines are no error, but the last one is better than nothing', () => {
  const lines = ['starting', 'listening on 80', ''];
  assert.equal([errorIn(lines), mostTelling(lines)], [undefined, 'listening on 80']);
});

test("a worker's exception is quoted, and not its master's farewell", () => {
  const cause = 'sqlalchemy.exc.OperationalError: table project already exists';
  const after = ['Worker (pid:7) exited with code 3', 'Shutting down: Master', 'Reason: Worker failed to boot.'];
  const lines = [cause, '(Background on this error at: a page)', ...after.map((line) => `[1] [ERROR] ${line}`)];
  assert.is(mostTelling(lines), cause);
});

test.run();
