// A few seeds of the dense test of replicated volumes, and proof that its checks can fail.

import { spawnSync } from 'node:child_process';
import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { patchedSources } from '../../sim/swarm/mutants/mutant.ts';
import { denseMutants } from '../dense/mutants.ts';

const dense = (flags: string) =>
  spawnSync(process.execPath, ['--max-semi-space-size=64', 'test/dense/main.ts', ...flags.split(' ')], {
    encoding: 'utf8',
  });

test('every shape passes every theme, and every check has something to judge', () => {
  const { status, stdout, stderr } = dense('--seeds 2..4');
  assert.is(status, 0, stdout + stderr);
  assert.not.match(stdout, 'had nothing to judge');
});

test('an isolated node that cannot unmount does not keep a restarted copy from taking over', () => {
  const { status, stdout } = dense('--seeds 5066 --shape three --theme lasting');
  assert.is(status, 0, stdout);
});

test('a primary that was rebuilt after the target left raises only the warning', () => {
  const { status, stdout } = dense('--seeds 6576 --shape three --theme wipe');
  assert.is(status, 0, stdout);
  assert.match(stdout, / 1 warning-without-damage/);
});

test('every mutant still fits the sources', () => {
  for (const mutant of denseMutants) assert.not.throws(() => patchedSources(mutant), mutant.name);
});

for (const [mutant, flags, check] of [
  ['survivors-not-resynced', '--shape three --theme wipe', 'copies-are-equal'],
  ['stale-copy-is-trusted', '--shape witness --theme sector', 'synced-writes-survive'],
  ['zeros-unasked', '--shape witness --theme sector', '(synced-writes-survive|last-version-survives)'],
  ['outdated-entry-is-trusted', '--shape witness --theme wipe', '(catch-ups-are-quiet|copies-are-equal)'],
  ['doubt-is-not-saved', '--shape witness --theme sector', 'doubts-are-saved'],
  ['every-doubt-lasts', '--shape witness --theme wipe', 'no-doubt-without-cause'],
  ['every-doubt-passes', '--shape witness --theme rot', 'warnings-follow-crashes'],
  ['absent-copy-saves-nothing', '--shape five --theme rot', 'doubts-are-saved'],
  ['slow-copy-stays', '--shape three --theme lasting', 'writes-resume'],
  ['comparison-is-forgotten', '--shape three --theme rot', 'good-copies-win'],
]) {
  test(`the mutant ${mutant} is caught`, () => {
    const { stdout, stderr } = dense(`--mutant ${mutant} --seeds 1..60 ${flags}`);
    assert.match(stdout + stderr, new RegExp(`^FAILED .*: ${check}: `));
  });
}

test.run();
