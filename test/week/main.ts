// `npm run search -- week`: searches for faults in the owner's commands. docs/internals/simulation.md explains it.

import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { parseArgs } from 'node:util';
import { resolveOwnImportsQuickly } from '../../sim/world/own-imports.ts';
import { installMutants, mutants } from './mutants.ts';

const usage = `npm run search -- week --seeds 1..100     run these seeds
npm run search -- week --seeds 7 --story  print every command and its output
npm run search -- week --replay FILE      run a saved week, or a named one by its title, and print its story
npm run search -- week --each-mutant      run each mutant on its named week; all of them must fail
  --team          skip the seeds that don't draw a team's week
  --deletions     skip the seeds that don't draw a week of deletions on small disks
  --shrink DIR    shrink each failing week, and save it there
  --mutant NAME   plant a bug first: ${Object.keys(mutants).join(', ')}`;

const { values: flags } = parseArgs({
  options: {
    seeds: { type: 'string' },
    story: { type: 'boolean' },
    replay: { type: 'string', multiple: true, default: [] },
    'each-mutant': { type: 'boolean' },
    team: { type: 'boolean' },
    deletions: { type: 'boolean' },
    shrink: { type: 'string' },
    mutant: { type: 'string', multiple: true, default: [] },
  },
});
const [, first, last = first] = /^(\d+)(?:\.\.(\d+))?$/.exec(flags.seeds ?? '') ?? [];
const isUnknownMutant = flags.mutant.some((name) => !Object.hasOwn(mutants, name));
const modes = [first !== undefined, flags.replay.length > 0, flags['each-mutant']].filter(Boolean);
if (isUnknownMutant || modes.length !== 1 || Number(first) > Number(last)) {
  console.error(usage);
  process.exit(2);
}

resolveOwnImportsQuickly();
// A mutant patches the commands as they are loaded.
const switchOn = flags.mutant.length > 0 || flags['each-mutant'] ? installMutants() : undefined;
switchOn?.(flags.mutant);
const { drawWeek } = await import('./draw.ts');
const { namedWeeks } = await import('./named.ts');
const { runWeek } = await import('./run.ts');
const { shrinkWeek } = await import('./shrink.ts');

function* weeks() {
  for (const name of flags['each-mutant'] ? Object.keys(mutants) : []) {
    console.log(`mutant ${name}`);
    switchOn([name]);
    yield namedWeeks[mutants[name].week];
  }
  for (const name of flags.replay) yield namedWeeks[name] ?? JSON.parse(readFileSync(name, 'utf8'));
  for (let seed = Number(first); seed <= Number(last); seed++) {
    const week = drawWeek(seed);
    if ((flags.team && !week.team) || (flags.deletions && !week.diskGiB)) continue;
    yield week;
  }
}

let passed = 0;
let failed = 0;
for (const week of weeks()) {
  const { violation, hash } = await runWeek(week, flags.story || flags.replay.length > 0 ? console.log : undefined);
  console.log(`seed ${week.seed} (${hash}): ${violation ? `${violation.check}: ${violation.message}` : 'passed'}`);
  if (violation === null) passed += 1;
  else failed += 1;
  if (violation === null || flags.shrink === undefined) continue;
  const small = await shrinkWeek(week, violation.check);
  const file = join(flags.shrink, `week-${week.seed}.json`);
  writeFileSync(file, `${JSON.stringify(small, null, 2)}\n`);
  for (const step of small.steps) console.log(`  ${JSON.stringify(step)}`);
  console.log(`  saved as ${file}`);
}
const { user, system } = process.cpuUsage();
const times = `${((user + system) / 1e6).toFixed(0)} s of CPU time, and ${process.uptime().toFixed(0)} s in all`;
console.log(`${passed} passed and ${failed} failed, in ${times}.`);
process.exitCode = failed === 0 ? 0 : 1;
