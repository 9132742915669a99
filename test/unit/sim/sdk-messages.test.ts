// Reading the SDKs' lines, judging them over several runs, and the linearizability checker for judges.

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { createRandom } from '../../../cluster/random.ts';
import { checkLinearizable } from '../../../sim/scenario/file/linearizability.ts';
import { recordAssertions } from '../../../sim/scenario/runner/judging/assertions.ts';
import { PropertyTally } from '../../../sim/scenario/runner/judging/properties.ts';
import { createSdkReader, sdkLineBytesMax } from '../../../sim/world/antithesis/reader.ts';
import { createSimPods } from '../../../sim/world/pods.ts';

const lineOf = (message, rest) =>
  JSON.stringify({
    antithesis_assert: {
      details: null,
      assert_type: 'always',
      hit: true,
      must_hit: true,
      condition: false,
      message,
      ...rest,
    },
  });

function messagesOf(writes) {
  const messages = [];
  const reader = createSdkReader((message) => messages.push(message));
  for (const [writer, data] of writes) reader.write(writer, Buffer.from(data));
  reader.end();
  return messages;
}

function runOf(seed, ...lines) {
  const pods = createSimPods(
    () => 0,
    () => true,
  );
  const finish = recordAssertions({ pods });
  const source = { pod: { namespace: 'default', name: 'p' }, container: 'c' };
  for (const message of messagesOf([[1, `${lines.join('\n')}\n`]])) pods.report(source, message);
  const { violations, ...rest } = finish(0);
  return { seed, expectations: violations, symptoms: [], ...rest };
}

test('assertions survive any splitting and interleaving of writes, and garbage between them', () => {
  const signs = [...'{}[]"\\\n :aé🐟'];
  for (let seed = 1; seed <= 200; seed += 1) {
    const random = createRandom(seed);
    const noise = () => Array.from({ length: random.below(12) }, () => signs[random.below(signs.length)]).join('');
    const names = [0, 1, 2].map(() => [noise(), noise(), noise()]);
    const gap = () => ['', '\n', '\r\n', `\n${noise()}\n`][random.below(4)];
    const left = names.map((own) => Buffer.from(own.map((name) => lineOf(name) + gap()).join('')));
    const writes = [];
    while (left.some(({ length }) => length > 0)) {
      const writer = random.below(3);
      const count = random.below(90);
      writes.push([writer, left[writer].subarray(0, count)]);
      left[writer] = left[writer].subarray(count);
    }
    assert.equal(
      messagesOf(writes)
        .flatMap(({ name }) => name ?? [])
        .sort(),
      names.flat().sort(),
      `seed ${seed}`,
    );
  }
});

test('a violation counts although its details are too long or too deep', () => {
  const long = lineOf('long', { details: { text: '}'.repeat(sdkLineBytesMax) } });
  const deep = lineOf('deep').replace('null', '['.repeat(50_000) + ']'.repeat(50_000));
  const { expectations, warnings } = runOf(1, long, deep);
  assert.equal(
    expectations.map(({ expected }) => expected),
    ['always: long', 'always: deep'],
  );
  assert.match(warnings[1], /^the container c wrote an SDK line of over 1 MiB: .{200}$/);
});

test('malformed lines are reported, but events and the reminder about cgo are not', () => {
  const reminder = lineOf('Go application under test compiled with CGO enabled');
  const { warnings, assertions } = runOf(1, 'a', 'b', '7', '{"antithesis_setup":{}}', '{"my event":{}}', reminder);
  assert.equal(assertions, []);
  assert.match(
    warnings.join('\n'),
    /^.*not JSON \(2 times\): a\n.*not an object: 7\n.*valid antithesis_setup.status: .*$/,
  );
  assert.equal(messagesOf([[1, '{"antithesis_setup":{"status":"complete"}}']]), [{ type: 'setup' }]);
});

test('a malformed assertion fails its run, and a condition is false as in Python', () => {
  for (const line of [lineOf('x', { hit: 1 }), lineOf('x', { condition: undefined }), lineOf('x').slice(0, -1)])
    assert.is(runOf(1, line).expectations[0].expected, 'unreachable: an assertion is malformed');
  const violations = (condition) => runOf(1, lineOf('x', { condition })).expectations.map(({ expected }) => expected);
  assert.equal([0, null, '', [], {}].flatMap(violations), Array(5).fill('always: x'));
  assert.equal([1, 'a', [0], { a: 0 }].flatMap(violations), []);
});

test('an SDK without a catalog is reported, even if it reached nothing', () => {
  const start = '{"antithesis_sdk":{}}';
  assert.match(runOf(1, start).warnings[0], 'no full catalog');
  assert.equal(runOf(1, start, lineOf('x', { hit: false }), lineOf('x')).warnings, []);
});

test('one true run satisfies a "sometimes", and one false run violates an "always"', () => {
  const tally = new PropertyTally();
  for (const seed of [1, 2, 3]) {
    const sometimes = lineOf('s', { assert_type: 'sometimes', condition: seed === 3 });
    tally.add(runOf(seed, sometimes, lineOf('a', { condition: seed !== 2 }), lineOf('never', { hit: false })));
  }
  assert.equal(
    tally.table(true).properties.map(({ verdict, heldIn, violatedIn, seed }) => [verdict, heldIn, violatedIn, seed]),
    [
      ['violated', 2, 1, 2],
      ['missed', 0, 0, undefined],
      ['passed', 1, 0, 3],
    ],
  );
  assert.is(tally.table(false).properties[1].verdict, 'open');
});

test('the checker finds a stale read, allows a late write, and refuses a mistaken history', () => {
  const at = (calledMs, operation) => ({ who: 'c', calledMs, returnedMs: calledMs + 1, operation });
  const reads = [at(2, { op: 'read', value: '' }), at(4, { op: 'read', value: 'a' })];
  const history = (answer) => [at(0, { op: 'write', value: 'a', answer }), ...reads];
  assert.equal(checkLinearizable(history('ok'), ''), { linearizable: false, stuckAt: reads[0] });
  assert.is(checkLinearizable(history('unknown'), '').linearizable, true);
  assert.throws(() => checkLinearizable(history('ok')), /initial value/);
  assert.throws(() => checkLinearizable(history('fine'), ''), /history\[0\]\.operation\.answer/);
});

test.run();
