// `sim mutants`: puts known bugs into the code, one at a time, and says whether the oracles find them. The
// kill matrix is written to a page for people, and to JSON beside it, from which single rows are redrawn.

import { existsSync, readFileSync, writeFileSync } from 'node:fs';
import { Command, Option } from 'commander';
import { BadInput } from '../world/artefact.ts';
import { launchWith } from '../swarm/mutants/launch.ts';
import { hunt } from '../swarm/mutants/hunt.ts';
import type { Hunt } from '../swarm/mutants/hunt.ts';
import { mutants } from '../swarm/mutants/list.ts';
import { emptyMatrix, matrixPage, outdated, plansText, readMatrix, withRows } from '../swarm/mutants/matrix.ts';
import type { Matrix } from '../swarm/mutants/matrix.ts';
import { areas, fingerprint, patchedSources } from '../swarm/mutants/mutant.ts';
import type { Area, Mutant } from '../swarm/mutants/mutant.ts';
import { codeName } from '../swarm/search/record.ts';
import { integer, minutes, peersMax, workersMax } from './options.ts';

interface MutantsFlags {
  readonly area?: Area;
  readonly batches: number;
  readonly seeds: number;
  readonly jobs: number;
  readonly minutes?: number;
  readonly peers?: number;
  readonly json?: string;
  readonly write?: string;
  readonly list?: boolean;
  readonly outdated?: boolean;
  /** Commander's opposite of `--no-hunt`. */
  readonly hunt: boolean;
}

const batchesMax = 1_000, seedsMax = 10_000;

export function mutantsCommand(): Command {
  return new Command('mutants')
    .description('patch in known bugs one at a time, and verify that the checks catch them')
    .argument('[names...]', 'mutants to test (default: all)')
    .addOption(new Option('--area <area>', 'test only the mutants of this area').choices(areas))
    .option('--batches <n>', 'independent batches of seeds', integer(1, batchesMax), 20)
    .option('--seeds <n>', 'maximum seeds per batch', integer(1, seedsMax), 200)
    .option('--jobs <n>', 'number of worker processes', integer(1, workersMax), 2)
    .option('--minutes <n>', 'simulated minutes (default: set by each mutant)', minutes)
    .option('--peers <n>', 'number of peers (default: set by each mutant)', integer(1, peersMax))
    .option('--json <file>', 'read and update results in this file (default with --write: its name with .json)')
    .option('--write <file>', 'write the results as a Markdown table')
    .option('--outdated', 'test only mutants that have no saved result for the current code')
    .option('--no-hunt', 'write the table from saved results without running anything')
    .option('--list', 'list the mutants and exit')
    .addHelpText('after', `
A mutant is killed if its designated check fails in at least 95 % of the batches, each time within
--seeds seeds. The exit code is 1 if any mutant survives.

Examples
  sim mutants --list
  sim mutants no-pre-vote --batches 4
  sim mutants --area raft --write mutants.md
  sim mutants --outdated --write mutants.md`)
    .action(run);
}

async function run(names: readonly string[], flags: MutantsFlags): Promise<void> {
  const json = flags.json ?? flags.write?.replace(/(\.md)?$/, '.json');
  if (flags.outdated === true && json === undefined) throw new BadInput('--outdated needs --json or --write');
  const code = codeName();
  let matrix = withRows(json === undefined ? emptyMatrix : load(json), []);
  const old = flags.outdated === true ? outdated(matrix, code) : mutants;
  const chosen = choose(names, flags.area).filter((each) => old.includes(each));
  if (flags.list === true) return list(chosen);
  // Refused at once where that can't be, and not in the midst of a hunt.
  for (const mutant of chosen) await launchWith(mutant.name);
  for (const mutant of chosen) checkPatch(mutant);
  const hunts: Hunt[] = [];
  for (const mutant of flags.hunt ? chosen : []) {
    const found = await huntOne(mutant, flags);
    hunts.push(found);
    // Row by row, for a hunt takes long and may be ended.
    matrix = withRows(matrix, [{ ...found, mutant: fingerprint(mutant), code }]);
    save(matrix, json, flags.write);
  }
  if (!flags.hunt) save(matrix, json, flags.write);
  const alive = hunts.filter(({ killed }) => !killed);
  if (flags.hunt) console.log(`${hunts.length} hunted, ${hunts.length - alive.length} killed`);
  process.exitCode = alive.length > 0 ? 1 : 0;
}

function choose(names: readonly string[], area: Area | undefined): readonly Mutant[] {
  const unknown = names.find((name) => !mutants.some((each) => each.name === name));
  if (unknown !== undefined) throw new BadInput(`there is no mutant "${unknown}" (--list names them)`);
  return mutants.filter((each) => (names.length === 0 || names.includes(each.name))
    && (area === undefined || each.area === area));
}

function checkPatch(mutant: Mutant): void {
  try {
    patchedSources(mutant);
  } catch (error) {
    throw new BadInput(`the patch of ${mutant.name} does not fit the sources: ${String(error)}`);
  }
}

function list(chosen: readonly Mutant[]): void {
  for (const mutant of chosen) {
    console.log(`${mutant.name} (${mutant.area}): ${mutant.what}\n  killed by ${mutant.oracle}; `
      + `${plansText(mutant)}\n  ${[...new Set(mutant.edits.map(({ file }) => file))].join(', ')}`);
  }
}

async function huntOne(mutant: Mutant, flags: MutantsFlags): Promise<Hunt> {
  const { batches, seeds, jobs: workers } = flags;
  const startedMs = performance.now();
  const found = await hunt(mutant, {
    batches, seeds, workers, ...flags.peers === undefined ? {} : { peers: flags.peers },
    ...flags.minutes === undefined ? {} : { minutes: flags.minutes },
  });
  const took = Math.round((performance.now() - startedMs) / 1000);
  const { killed, kills, run: ended, seeds: median, events, lost, example, others } = found;
  const word = killed ? 'KILLED' : 'LIVES ';
  console.log(`${word} ${mutant.name} by ${mutant.oracle} in ${kills} of ${ended} batches`
    + (median === null ? '' : `, ${median} seeds, ${events} events`) + `, ${took} s`);
  if (lost !== null) console.log(`       a batch was lost: ${lost}`);
  if (example !== null) console.log(`       seed ${example.seed}: ${example.message}`);
  for (const [oracle, { seeds: many, first, message }] of Object.entries(others)) {
    console.log(`       ${oracle} in ${many} seeds, as ${first}: ${message}`);
  }
  return found;
}

function load(file: string): Matrix {
  if (!existsSync(file)) return emptyMatrix;
  try {
    return readMatrix(readFileSync(file, 'utf8'));
  } catch (error) {
    throw new BadInput(`${file}: ${error instanceof Error ? error.message : 'unreadable'}`);
  }
}

function save(matrix: Matrix, json: string | undefined, page: string | undefined): void {
  try {
    if (json !== undefined) writeFileSync(json, `${JSON.stringify(matrix, null, 2)}\n`);
    if (page !== undefined) writeFileSync(page, matrixPage(matrix));
  } catch (error) {
    throw new BadInput(error instanceof Error ? error.message : 'the results cannot be written');
  }
}
