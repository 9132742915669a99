// Applies each mutant of the scheduler and the planner in turn, and checks that the test which the mutant names fails.
// To run only some mutants, pass their title fragments, exactly as listed in `placementMutants`.

import { spawnSync } from 'node:child_process';
import { registerHooks } from 'node:module';
import { patchedSources } from '../../sim/swarm/mutants/mutant.ts';
import { placementMutants, withEdit } from '../unit/actors/leader/planner/mutants.ts';

const chosen = placementMutants[process.env.PLACEMENT_MUTANT];
if (chosen === undefined) {
  const titles = process.argv.slice(2);
  for (const [at, [title, file, find]] of placementMutants.entries()) {
    if (titles.length > 0 && !titles.includes(title)) continue;
    const env = { ...process.env, PLACEMENT_MUTANT: `${at}`, PLACEMENT_TEST: title, NO_COLOR: '1' };
    const { stdout, stderr } = spawnSync(process.execPath, [import.meta.filename], { env, encoding: 'utf8' });
    const isKilled = stdout.split('\n').some((line) => line.includes('FAIL') && line.includes(title));
    console.log(`${isKilled ? 'killed' : 'LIVES '}  ${file}: ${find}${stderr}`);
    if (!isKilled) process.exitCode = 1;
  }
} else {
  const sources = patchedSources(withEdit(chosen));
  registerHooks({
    load: (url, context, next) =>
      sources.has(url)
        ? { format: 'module-typescript', source: sources.get(url), shortCircuit: true }
        : next(url, context),
  });
  if (chosen[1].includes('/volume/')) await import('../scenario/volumes/zones.test.ts');
  else await import('../unit/actors/leader/planner/planner.test.ts');
}
