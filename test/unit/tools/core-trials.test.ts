// The trials that a release needs, and how the list of trials shows which of them are due.

import { spawnSync } from 'node:child_process';
import { existsSync } from 'node:fs';
import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { realCheckFiles } from '../../runner/promises.ts';
import { coreTrials } from '../../trials/runner/core.ts';
import { listing, stalestFirst } from '../../trials/runner/listing.ts';
import { chooseParts } from '../../trials/runner/parts.ts';
import { runTrial } from '../../trials/runner/trial.ts';

const trial = (...args) => spawnSync(process.execPath, ['test/trials/main.ts', ...args], { encoding: 'utf8' });

test("the core trials exist, and include every trial behind the README's promises", () => {
  const core = coreTrials.map((name) => `test/trials/${name}.ts`);
  const missing = [...core, ...realCheckFiles].filter((file) => !existsSync(file));
  const outside = realCheckFiles.filter((file) => file.startsWith('test/trials/') && !core.includes(file));
  assert.equal({ missing, outside }, { missing: [], outside: [] });
});

test('only a pass of the coming version counts as one since the last release', () => {
  const summaries = Object.fromEntries([...coreTrials, 'drills'].map((name) => [name, 'Cuts a host.']));
  const passes = {
    pools: 'aaaa 2027-01-05 0.11.0 84s',
    witness: 'bbbb 2027-01-04 0.10.0 250s',
    drills: 'cccc 2027-01-02',
  };
  const lines = listing(summaries, passes, '0.11.0').split('\n');
  for (const line of [
    '  pools (last pass: aaaa 2027-01-05, in 84 s)',
    '* witness (last pass: bbbb 2027-01-04, in 250 s)',
    '* power-cut (no pass recorded)',
    '* drills (last pass: cccc 2027-01-02)',
    '* Has not passed since the last release: 12 of 13 core trials, and 1 of 1 others.',
  ])
    assert.ok(lines.includes(line), line);
});

test('--oldest begins with the trials that have never passed, and leaves out the core and recent passes', () => {
  const passes = { deploy: 'aaaa 2027-01-04', drills: 'bbbb 2027-01-02', images: 'cccc 2027-01-05 0.11.0 9s' };
  const names = ['deploy', 'drills', 'images', 'pools', 'storms'];
  assert.equal(stalestFirst(names, passes, '0.11.0'), ['storms', 'drills', 'deploy']);
  const { status, stdout } = trial('--oldest', '--minutes', '0');
  assert.not.match(stdout, /──|PASS|FAIL/);
  assert.is(status, 0);
  assert.is(trial('--oldest', '--minutes', 'soon').status, 2);
});

test('a name chooses a part of a trial, and the parts below it', () => {
  const parts = ['nat', 'auto/nat', 'auto/host-route'];
  assert.equal(chooseParts(parts, ['auto']), ['auto/nat', 'auto/host-route']);
  assert.equal(chooseParts(parts, ['auto/nat']), ['auto/nat']);
  assert.throws(() => chooseParts(parts, ['aut']), /no part is named aut; there are: nat, /);
});

test('the list begins with the core trials', () => {
  const { status, stdout } = trial('--list');
  assert.match(stdout, /^Core trials, which a release needs:\n[* ] three-commands \(/);
  assert.is(status, 0);
});

test('a failed trial is explained, reported and closed, and a failed step of that hides nothing', async () => {
  const steps = [];
  const step = (name) => () => steps.push(name);
  const options = {
    stage: { printLogs: step('logs'), close: step('close') },
    explain: step('explain'),
    report: step('report'),
    beforeClose: () => Promise.reject(new Error('a client hangs')),
    afterClose: step('after'),
  };
  const errorOf = (body) => runTrial(options, body).catch(({ message }) => message);
  const { error } = console;
  console.error = step('later error');
  try {
    assert.is(await errorOf(() => Promise.reject(new Error('a row is lost'))), 'a row is lost');
  } finally {
    console.error = error;
  }
  assert.equal(steps.splice(0), ['logs', 'explain', 'report', 'close', 'after', 'later error']);
  assert.is(await errorOf(async () => 'passed'), 'a client hangs');
  assert.equal(steps, ['report', 'close', 'after']);
});

test.run();
