// Plants a bug for each rule of the owner's week. That patches the sources, so it needs a process of its own.

import { spawnSync } from 'node:child_process';
import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { needingCompose } from '../e2e/compose/desk.ts';
import { mutants } from '../week/mutants.ts';

needingCompose(test)('each rule catches its mutant', () => {
  // The runner's flags for V8 make simulations faster.
  const words = [...process.execArgv, 'test/week/main.ts', '--each-mutant'];
  const { stdout, stderr } = spawnSync(process.execPath, words, { encoding: 'utf8' });
  assert.equal(
    stdout.match(/(?<=^seed 1 \(\w+\): )[^:\n]+/gm),
    Object.values(mutants).map(({ check }) => check),
    stdout + stderr,
  );
});

test.run();
