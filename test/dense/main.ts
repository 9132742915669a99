// The dense test of the replicated volumes' protocol. See docs/internals/volumes.md.
//
//     npm run search -- dense [--seeds 1..20] [--shape three,witness,five] [--theme rot,sector,…] [--fault grow,…]
//                             [--once] [--mutant NAME] [--trace]
//
// Each seed runs with every shape and theme, or `--once` with the next in turn.
// With `--fault`, every run has those ordinary faults.
// With a mutant, the first failure ends the run.

import { parseArgs } from 'node:util';
import { install } from '../../sim/swarm/mutants/hook.ts';
import { resolveOwnImportsQuickly } from '../../sim/world/own-imports.ts';
import { denseMutants } from './mutants.ts';
import type { Run } from './seed.ts';
import { exceptions, idleChecks, newTally } from './tally.ts';

const { values: flags } = parseArgs({
  options: {
    seeds: { type: 'string', default: '1..20' },
    shape: { type: 'string' },
    theme: { type: 'string' },
    fault: { type: 'string' },
    once: { type: 'boolean' },
    trace: { type: 'boolean' },
    mutant: { type: 'string' },
  },
});

if (flags.mutant !== undefined) {
  const mutant = denseMutants.find(({ name }) => name === flags.mutant);
  install(mutant ?? refuse(`--mutant takes one of ${denseMutants.map(({ name }) => name).join(', ')}`));
}
resolveOwnImportsQuickly();
// These load the product, so they come after its mutant.
const { shapes } = await import('./cluster.ts');
const { ordinaryFaults } = await import('./faults.ts');
const { runSeed, themes } = await import('./seed.ts');

function refuse(message: string): never {
  console.error(message);
  process.exit(2);
}

function chosen<Name extends string>(flag: 'shape' | 'theme' | 'fault', known: readonly Name[]): Name[] {
  const names = (flags[flag]?.split(',') ?? known) as Name[];
  return names.every((name) => known.includes(name)) ? names : refuse(`--${flag} takes some of ${known.join()}`);
}

function* runs(): Generator<Run> {
  const [, first, last = first] = /^(\d+)(?:\.\.(\d+))?$/.exec(flags.seeds) ?? [];
  if (!(Number(first) <= Number(last))) refuse('--seeds takes a number, or a range such as 1..20');
  const kinds = chosen('shape', Object.keys(shapes) as Run['shape'][]).flatMap((shape) =>
    chosen('theme', themes).map((theme) => ({ shape, theme })),
  );
  const faults = flags.fault === undefined ? [] : chosen('fault', Object.keys(ordinaryFaults));
  for (let seed = Number(first); seed <= Number(last); seed += 1)
    for (const kind of flags.once ? [kinds[seed % kinds.length]] : kinds) yield { seed, faults, ...kind };
}

const tally = newTally();
let passed = 0;
let failed = 0;
for (const run of runs()) {
  const failure = runSeed(run, tally, flags.trace ? console.log : undefined);
  if (failure === null) {
    passed += 1;
    continue;
  }
  failed += 1;
  const fault = flags.fault === undefined ? '' : ` --fault ${flags.fault}`;
  console.log(`FAILED --seeds ${run.seed} --shape ${run.shape} --theme ${run.theme}${fault}: ${failure}`);
  if (flags.mutant !== undefined) break;
}

const { user, system } = process.cpuUsage();
const work = Object.entries(tally.work).map(([name, amount]) => `${amount} ${name}`);
console.log(
  `${passed} runs passed and ${failed} failed, in ${Math.round((user + system) / 1e6)} s of CPU: ${work.join(', ')}`,
);
for (const [name, meaning] of Object.entries(exceptions))
  console.log(`${String(tally.excepted[name] ?? 0).padStart(7)} ${name}: ${meaning}`);
for (const check of idleChecks(tally)) console.log(`The check ${check} had nothing to judge.`);
process.exitCode = failed > 0 ? 1 : 0;
