// What a search of a compose project tells its reader.

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { notesIn } from '../../../sim/scenario/file/compose.ts';
import { tableOfSavedRuns } from '../../../sim/scenario/output/exploration.ts';
import { outputSection } from '../../../sim/scenario/output/pod-output.ts';

test("Compose's warnings lose their time of day, and appear once", () => {
  const logged = (second) => String.raw`time="2027-01-02T19:21:${second}Z" level=warning msg="\"TAG\" is not set"`;
  assert.equal(notesIn(`${logged(10)}\nour own\n${logged(11)}\n`), ['warning: "TAG" is not set', 'our own']);
});

test('the table describes a failure as its saved run does', () => {
  const table = { properties: [{ failure: { key: 'a', message: 'at 42 s' } }, { name: 'held' }] };
  const failure = { key: 'a', message: 'at 30 s' };
  assert.equal(tableOfSavedRuns({ table, findings: [{ failures: [failure] }] }).properties, [
    { failure },
    { name: 'held' },
  ]);
});

test("the table doesn't name a failed expectation twice", () => {
  const table = { properties: [{ failure: { key: 'a', message: 'at 42 s' } }] };
  const failures = [{ key: 'a', message: 'an expectation fails: a (at 30 s)' }];
  const result = { expectations: [{ expected: 'a', actual: 'at 30 s', passed: false }] };
  assert.is(tableOfSavedRuns({ table, findings: [{ failures, result }] }).properties[0].failure.message, 'at 30 s');
});

test('a late failure shows the lines just before an early fault', () => {
  const lines = Array.from({ length: 60 }, (_, at) => ({ at, namespace: 'default', pod: 'client', text: `ack ${at}` }));
  const faults = [{ action: 'crash', target: 'pod db', nodes: ['db'], from: 10.5, to: 10.5 }];
  const result = { faults, durationSeconds: 60, expectations: [], output: { lines, linesLeftOut: 0 } };
  const firstAcks = (passed) =>
    outputSection({ ...result, passed })
      .join('\n')
      .match(/ack \d+/g)
      .slice(0, 4);
  assert.equal(firstAcks(false), ['ack 8', 'ack 9', 'ack 10', 'ack 40']);
  assert.equal(firstAcks(true), ['ack 40', 'ack 41', 'ack 42', 'ack 43']);
});

test.run();
