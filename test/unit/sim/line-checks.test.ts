// Judging what pods print, and comparing two runs of a seed.

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { judgeLines, runOutputCheck } from '../../../sim/scenario/runner/judging/line-checks.ts';
import { outputSection, outputTable } from '../../../sim/scenario/output/pod-output.ts';
import { excerptOf } from '../../../sim/scenario/runner/judging/output.ts';
import { runAndRepeat } from '../../../sim/scenario/runner/judging/repeat.ts';

const line = (at, app, text) => ({
  at,
  namespace: 'default',
  pod: `${app}-0`,
  labels: { app },
  container: app,
  node: 'n',
  text,
});
const lines = [line(-1, 'db', 'ready'), line(2, 'web', 'stored 25 keys'), line(9.25, 'web', 'LOST <b>a</b>')];
const output = { lines, printers: lines };
const verdict = (expectation) =>
  judgeLines(expectation, output)
    .map(({ passed, actual }) => `${passed}: ${actual}`)
    .join();

test('a line must appear, or must not', () => {
  assert.is(verdict({ prints: 'ready' }), 'true: db-0 during the set-up: ready');
  assert.is(verdict({ neverPrints: 'LOST' }), 'false: web-0 at 9.3 s: LOST <b>a</b>');
  assert.is(verdict({ neverPrints: 'lost' }), 'true: none did');
  assert.is(verdict({ prints: { regex: '^stored \\d+' } }), 'true: web-0 at 2.0 s: stored 25 keys');
  assert.is(verdict({ prints: 'stored', after: 2001 }), 'false: none did');
  assert.is(verdict({ prints: 'stored', pod: 'app=db' }), 'false: none did');
  assert.is(verdict({ neverPrints: 'LOST', pod: 'db-0' }), 'true: none did');
});

test('silence does not pass if no such pod ran a program', () => {
  assert.is(verdict({ neverPrints: 'LOST', pod: 'shop/app=web' }), 'false: no pod shop/app=web ran a program');
  assert.not(runOutputCheck({ name: 'c', check() {} }, { lines: [], printers: [] }, {}).passed);
});

test('a check fails by throwing, or by returning anything but true or nothing', () => {
  const actual = (check) => runOutputCheck({ name: 'c', check }, output, { durationSeconds: 10 }).actual;
  assert.is(
    actual((all, run) => all.at(-1).at < run.durationSeconds),
    'held',
  );
  assert.is(
    actual(() => false),
    'the check returned false',
  );
  assert.is(
    actual((all) => `${all.length} lines`),
    '3 lines',
  );
  assert.is(
    actual(() => assert.unreachable('twice')),
    'twice',
  );
  assert.is(
    actual(() => Promise.reject(new Error('late'))),
    'a check must be synchronous',
  );
});

test('a report of much output shows the forbidden line, and the faults before it', () => {
  const many = Array.from({ length: 9000 }, (_, i) => line(i / 100, 'web', i === 3000 ? 'LOST <b>' : `line ${i}`));
  const whole = { lines: many, printers: [many[0]] };
  const result = {
    ...excerptOf(whole, 30),
    durationSeconds: 90,
    expectations: judgeLines({ neverPrints: 'LOST' }, whole),
    faults: [3, 50].map((from) => ({ action: 'pause', target: 'pod db-0', nodes: ['n'], from, to: from + 1 })),
  };
  const text = outputSection(result).map((each) => each.trim().replace(/ +/g, ' '));
  assert.equal(text.slice(0, 4), [
    'Output (23 of 9000 lines; --trace prints all):',
    '3.000 s FAULT pause pod db-0 (n)',
    '4.000 s FAULT end of pause pod db-0 (n)',
    '29.810 s web-0 line 2981',
  ]);
  assert.is(text.at(-4), '30.000 s web-0 LOST <b>');
  assert.match(outputTable(result).markup, /class="bad" id="forbidden">\s*<td>30.000 s.*LOST &#60;b&#62;/);
});

test('a second run names the first call that differs', async () => {
  const pod = { uid: 'u', namespace: 'default', name: 'web-0' };
  async function repeat(second, isFailure = true) {
    const run = async (onCall, isRepeat) => {
      for (const [at, [name, hash]] of Object.entries(isRepeat ? second : { open: 1, write: 2 }).entries())
        onCall({ pod, name, hash }, at);
      return { output: {}, warnings: [], trace: 't' };
    };
    const { repeats, warnings } = await runAndRepeat(run, () => isFailure);
    return warnings[0]?.split(': ')[1] ?? repeats;
  }
  assert.is(await repeat({ open: 1, write: 2 }), true);
  assert.is(await repeat({}, false), undefined);
  assert.is(await repeat({ open: 1, write: 3, close: 1 }), 'the call "write" of pod web-0 at 1 s had other contents');
  assert.is(await repeat({ open: 1 }), 'only the first run had the call "write" of pod web-0 at 1 s');
  assert.match(await repeat({ open: 1, sync: 2 }), 'and the second the call "sync" of pod web-0');
});

test.run();
