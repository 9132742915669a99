// A greedy client on peers with a memory budget, and the check that healing doesn't wait for it.

import { spawnSync } from 'node:child_process';
import { test } from 'uvu';
import * as assert from 'uvu/assert';

function run(mutant) {
  const words = 'sim/main.ts run --seed 1 --peers 3 --minutes 1 --users hoarder --classes rates'.split(' ');
  const hook = mutant === undefined ? [] : ['--import', './sim/swarm/mutants/hook.ts'];
  const options = {
    cwd: `${import.meta.dirname}/../..`,
    env: { ...process.env, SHOAL_SIM_MUTANT: mutant },
    encoding: 'utf8',
  };
  return spawnSync(process.execPath, [...hook, ...words], options).stdout;
}

test('a full cluster heals, unless clients can use its reserve', () => {
  assert.match(run(), /^PASS/m);
  assert.match(run('reserve-for-anyone'), /^FAIL +heals-when-full/m);
});

test.run();
