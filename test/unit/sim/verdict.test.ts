// The verdict of a command's runs, and what is derived from it.

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { thisRelease } from '../../../cluster/release.ts';
import { Examination } from '../../../sim/scenario/examine/examination.ts';
import { asInterrupted } from '../../../sim/scenario/examine/verdict.ts';
import { PlannedRuns } from '../../../sim/scenario/explore/planned-runs.ts';
import { verdictJunit, verdictPage } from '../../../sim/scenario/output/verdict.ts';
import { replayWarnings } from '../../../sim/scenario/runner/saved-failure.ts';
import { BadInput } from '../../../sim/world/artefact.ts';

function resultOf(seed, passed, more) {
  const expectations = [{ expected: 'nothing is lost', actual: 'so it was', passed }];
  const lists = { symptoms: [], applications: [], faults: [], warnings: [], log: [] };
  return { name: 'shop', seed, passed, durationSeconds: 1, secondsWithoutQuorum: 0, expectations, ...lists, ...more };
}

const outage = { kind: 'outage', subject: 'web', message: 'web is down', story: [] };
const unreached = { assertions: [{ kind: 'sometimes', name: 'a retry' }] };
const missed = { misses: ['there was no running pod typo to crash at 1 s'] };
const crash = { action: 'crash', target: 'pod web', nodes: ['a'], from: 1, to: 1 };
const spins = new BadInput('it spins');

/** An item is a result, an error that ends one run, or a function that throws. */
function examine(items, { scenario = {}, ...options } = {}) {
  async function play(examination) {
    for (const item of items) {
      if (item instanceof BadInput) examination.takeEarlyEnd({}, item);
      else await examination.take({ scenario: {}, result: typeof item === 'function' ? item() : item });
    }
    return options.signal === undefined;
  }
  return new Examination(scenario, { finds: 'each', ...options }).run({ play });
}

function throws() {
  throw spins;
}

const cases = [
  ['a pass', 0, [resultOf(1, true)]],
  ['a failed expectation', 1, [resultOf(1, true), resultOf(2, false)]],
  ['a symptom', 0, [resultOf(1, true, { symptoms: [outage] })]],
  ['a symptom with --strict', 1, [resultOf(1, true, { symptoms: [outage] })], { isStrict: true }],
  ['a missed property', 1, [resultOf(1, true, unreached), resultOf(2, true, unreached)]],
  ['a JavaScript program that spins', 1, [resultOf(1, true), spins]],
  ['a Linux program that meets a limit', 2, [resultOf(1, true), spins], { scenario: { linux: {} } }],
  ['that and a failure', 1, [resultOf(1, false), spins], { scenario: { linux: {} } }],
  ['a template that tests nothing', 2, [resultOf(1, true, { expectations: [] })], { scenario: { testTemplate: true } }],
  ['faults that all miss their pods', 2, [resultOf(1, true, missed), resultOf(2, true, missed)]],
  ['faults that miss in one run only', 0, [resultOf(1, true, missed), resultOf(2, true, { faults: [crash] })]],
  ['an error in the first run', 2, [throws]],
  ['an error after a pass', 2, [resultOf(1, true), throws]],
  ['Ctrl-C', 130, [resultOf(1, true)], { signal: AbortSignal.abort() }],
  ['Ctrl-C after a failure', 1, [resultOf(1, false)], { signal: AbortSignal.abort() }],
];
const words = { 0: 'Passed', 1: 'Failed', 2: 'Inconclusive', 130: 'Interrupted' };

for (const [title, exitCode, items, options] of cases) {
  test(`the exit code, JUnit and the page agree on ${title}`, async () => {
    const verdict = await examine(items, options);
    const presentation = { subject: 'shop', remarks: [] };
    assert.is(verdict.exitCode, exitCode);
    assert.is(/<(failure|error) /.test(verdictJunit(verdict, presentation)), exitCode !== 0);
    assert.is(
      verdictPage(verdict, presentation, verdict.shown?.result).match(/<\/h1>\s*<p><b.*?>(\w+)/)[1],
      words[exitCode],
    );
  });
}

test('a signal that stops real runs is no error of theirs, and keeps their failure', async () => {
  const examined = await examine([resultOf(1, false), throws]);
  const verdict = { ...examined, ...asInterrupted(examined, 143) };
  const presentation = { subject: 'shop', remarks: [] };
  assert.equal([verdict.exitCode, verdict.problems.map(({ message }) => message)], [143, ['it was interrupted']]);
  assert.match(verdictJunit(verdict, presentation), /failures="1" errors="1"/);
  assert.match(verdictPage(verdict, presentation, verdict.shown.result), '>Interrupted</b>');
});

test("a suite's search that ends before its first fault is inconclusive", async () => {
  const suite = { service: 'tests', mustPass: 'after-faults' };
  const scenario = { suite, testTemplate: true, faults: [], durationMs: 60_000 };
  const result = resultOf(1, true, { suite: { seconds: 3 }, services: [{ target: 'pod db', node: 'db' }] });
  const struck = { ...result, chaos: { faults: [], kinds: { crashes: { faults: 1, whileWorking: 1 } }, events: [] } };
  const threads = { run: async () => result, map: (batch) => batch.map(({ chaos }) => (chaos ? struck : result)) };
  async function outcomeOf(runsMax, faultsMax) {
    const limits = { faultsMax, runsMax, budgetMs: Infinity };
    const source = new PlannedRuns({ scenario, base: {}, threads, also: [], onTimeUp() {}, ...limits });
    return (await new Examination(scenario, { finds: 'each' }).run(source)).problems.map(({ name }) => name).join();
  }
  assert.equal([await outcomeOf(2), await outcomeOf(3), await outcomeOf(2, 0)], ['a fault is tried', '', '']);
});

test('a finding is handed over before the next run, with its violation', async () => {
  const saved = [];
  const onFinding = ({ scenario }, index) => saved.push([index, scenario.recorded]);
  const items = [resultOf(1, false), resultOf(2, false, { symptoms: [outage] }), throws];
  await examine(items, { isStrict: true, onFinding });
  assert.equal(saved, [
    [0, { violation: 'nothing is lost' }],
    [1, { violation: 'outage web', isSymptom: true }],
  ]);
});

test('shrinking keeps the wording of a finding, and each later long run gets half the time', async () => {
  const printing = (seed, wording) => {
    const expectations = [{ expected: 'no pod prints "LOST"', actual: wording, wording, passed: false }];
    return { scenario: {}, result: resultOf(seed, false, { expectations }), isDrawn: true };
  };
  const asked = [];
  const replayer = {
    threads: { close() {} },
    withoutUnsafeBreakpoints: async () => undefined,
    async shrink(smallest, _keys, { seconds, counts }) {
      asked.push([seconds, ['LOST a row', 'LOST a file'].filter((wording) => counts({ wording }))]);
      return { smallest, runs: 1, isCutShort: false };
    },
  };
  async function play(examination) {
    await examination.take(printing(1, 'LOST a row'));
    await examination.take(printing(2, 'LOST a file'));
    return true;
  }
  await new Examination({}, { finds: 'each', replayer, shrinks: { runs: 40, seconds: 60 } }).run({ play });
  assert.equal(asked, [
    [60, ['LOST a row']],
    [30, ['LOST a file']],
  ]);
});

test("another release's failure warns if it passes, unless the seed is another", () => {
  const warningsOf = (recorded, result) => replayWarnings({ seed: 1, recorded }, result).join();
  const unnamed = { computer: 'any', images: {} };
  assert.match(warningsOf(unnamed, resultOf(1, true)), 'release 0.9.0 found a failure here, but this run passes');
  assert.is(warningsOf(unnamed, resultOf(1, false)), '');
  assert.is(warningsOf(unnamed, resultOf(2, true)), '');
  assert.match(warningsOf({ release: '9.0.0', violation: 'outage web' }, resultOf(1, false)), '"outage web" here');
  assert.is(warningsOf({ release: thisRelease.version, violation: 'outage web' }, resultOf(1, true)), '');
});

test('a failure that was saved on another Node.js warns if it passes', () => {
  const warningsOf = (node, result) =>
    replayWarnings({ seed: 1, recorded: { release: thisRelease.version, node } }, result).join();
  assert.match(warningsOf('v24.0.0', resultOf(1, true)), 'a run on Node.js v24.0.0 found a failure here, but this run');
  assert.is(warningsOf('v24.0.0', resultOf(1, false)), '');
  assert.is(warningsOf(process.version, resultOf(1, true)), '');
});

test.run();
