// `sim shrink FILE`: looks for the smallest plan that still fails as an artefact's does, within bounds of
// runs and of time, and writes an artefact of it. What always holds: what it writes was run, and failed by
// the same oracle; where nothing fails there is nothing to shrink, which is an error.

import { Command } from 'commander';
import { BadInput, differences, provenance, readRecipe, writeArtefact } from '../world/artefact.ts';
import type { Recipe } from '../world/artefact.ts';
import { oracles } from '../world/check/oracle.ts';
import type { FaultPlan } from '../world/faults/plan.ts';
import { launchWith } from '../swarm/mutants/launch.ts';
import { planText } from '../world/reporting/report.ts';
import { shrink } from '../swarm/search/shrink.ts';
import type { ShrinkProgress, Shrunk } from '../swarm/search/shrink.ts';
import { JobLost, startWorker } from '../swarm/search/worker.ts';
import type { Job, Outcome, Worker } from '../swarm/search/worker.ts';
import { integer, jobsOf, runImagesOption, seed, shrinkDefaults, workersOption } from './options.ts';
import { createProgressLine, durationText } from './progress.ts';
import { onFirstInterrupt } from './interrupt.ts';
import { fieldFlags, withFieldFlags } from './scenario-flags.ts';
import { isFolder } from '../scenario/file/project-scenario.ts';

interface ShrinkFlags {
  readonly out?: string;
  readonly seed?: number;
  readonly runImages?: boolean;
  readonly jobs: number;
  readonly runs: number;
  readonly seconds: number;
}

const runsMost = 100_000, secondsMost = 86_400;

export function shrinkCommand(): Command {
  return withFieldFlags(new Command('shrink'))
    .description('find the smallest scenario or plan that still fails the same check')
    .argument('<file>', 'a scenario in YAML, the folder of a compose project, or a saved run or plan, that fails')
    .option('--seed <n>', "with a scenario, the seed that fails (default: the scenario's)", seed)
    .option('--out <file>', 'where to save the smallest run (default: NAME.min.yaml, FOLDER/scenario.min.yaml or NAME.min.json)')
    .option(...runImagesOption)
    .option(...workersOption)
    .option('--runs <n>', 'stop after this many runs', integer(1, runsMost), shrinkDefaults.runs)
    .option('--seconds <n>', 'stop after this many seconds', integer(1, secondsMost), shrinkDefaults.seconds)
    .action(shrinkFile);
}

async function shrinkFile(file: string, flags: ShrinkFlags, command: Command): Promise<void> {
  if (/\.ya?ml$/i.test(file) || isFolder(file)) {
    const { shrinkScenarioFile } = await import('./shrink-scenario.ts');
    return shrinkScenarioFile(file, flags, { ...flags, jobs: jobsOf(command) });
  }
  if (flags.seed !== undefined) throw new BadInput('--seed goes with a scenario, whose name ends in .yaml');
  if (flags.runImages) throw new BadInput('--run-images goes with a scenario, whose name ends in .yaml');
  const stray = command.options.find((option) => fieldFlags.includes(option.long ?? '') && command.getOptionValue(option.attributeName()) !== undefined);
  if (stray !== undefined) throw new BadInput(`${stray.long} goes with a scenario, whose name ends in .yaml`);
  const startedMs = performance.now();
  const recipe = readRecipe(file);
  const { plan, canary, mutant, twin } = recipe;
  const job: Job = { plan, canary, ...twin ? { twin } : {} };
  const launch = await launchWith(mutant);
  const crew = createCrew(() => startWorker({ launch }));
  const line = createProgressLine();
  let interrupted = false;
  // What was found by then is worth keeping.
  onFirstInterrupt(() => { interrupted = true; });
  try {
    const outcome = await crew.run(job);
    expectFailure(file, recipe, outcome);
    const size = sizeOf(plan, outcome.users.length);
    line.print(`${outcome.violation?.oracle} fails with ${size}; looking for a smaller plan`);
    const found = await shrink({
      job, outcome, lanes: flags.jobs, runsMax: flags.runs,
      run: (each) => crew.run(each),
      timeIsUp: () => interrupted || performance.now() - startedMs > flags.seconds * 1000,
      onProgress: showing(line, flags.runs),
    });
    line.end();
    const out = flags.out ?? `${file.replace(/\.json$/, '')}.min.json`;
    const { violation, hash } = found.outcome;
    writeArtefact(out, { plan: found.plan, canary, mutant, violation, hash });
    console.log(shrunkText(plan, outcome, found, performance.now() - startedMs));
    console.log(`saved: ${out}\nagain: sim replay ${out} --trace`);
  } finally {
    crew.stop();
  }
}

function expectFailure(
  file: string, { recorded }: Recipe, outcome: Outcome | null,
): asserts outcome is Outcome {
  if (outcome === null) throw new BadInput(`${file}: the run hangs or crashes and can't be shrunk; try \`sim replay --trace\``);
  if (outcome.violation !== null) return;
  const changed = recorded === null ? [] : differences(recorded, provenance());
  throw new BadInput(`${file}: its run passes: there is nothing to shrink`
    + (changed.length === 0 ? '' : `\n  since it was recorded: ${changed.join('; ')}`));
}

/** Workers by need: one that lost its job is replaced by the next. */
function createCrew(start: () => Worker): { run(job: Job): Promise<Outcome | null>; stop(): void } {
  const idle: Worker[] = [], all = new Set<Worker>();
  return {
    async run(job) {
      const worker = idle.pop() ?? start();
      all.add(worker);
      try {
        const outcome = await worker.run(job);
        idle.push(worker);
        return outcome;
      } catch (error) {
        if (!(error instanceof JobLost)) throw error;
        worker.stop();
        all.delete(worker);
        return null;
      }
    },
    stop() { for (const worker of all) worker.stop(); },
  };
}

/** On a terminal a line per run; elsewhere one whenever a phase begins or the plan got smaller. */
function showing(
  line: ReturnType<typeof createProgressLine>, runsMax: number,
): (progress: ShrinkProgress) => void {
  let last = '';
  return ({ phase, runs, plan, users }) => {
    const size = `${phase}: ${sizeOf(plan, users)}`;
    line.show(`${runs} of at most ${runsMax} runs · ${size}`, size === last ? null : `${size}, ${runs} runs`);
    last = size;
  };
}

const sizeOf = ({ faults, peers }: FaultPlan, users: number): string =>
  `${counted(faults.length, 'fault')}, ${counted(users, 'user')}, ${counted(peers, 'peer')}`;

const counted = (n: number, what: string): string => `${n} ${what}${n === 1 ? '' : 's'}`;

function shrunkText(before: FaultPlan, was: Outcome, found: Shrunk, elapsedMs: number): string {
  const { plan, outcome, runs, finished } = found;
  const { violation, users, hash } = outcome;
  if (violation === null) return planText(plan);
  const { oracle, message, atMs, event } = violation;
  return [
    planText(plan),
    `FAIL  ${oracle}: ${oracles[oracle]}`,
    `      ${message}`,
    `      at ${(atMs / 1000).toFixed(3)} s, event ${event}`,
    `trace ${hash}`,
    `from ${sizeOf(before, was.users.length)}`,
    `  to ${sizeOf(plan, users.length)}, in ${counted(runs, 'run')} and ${durationText(elapsedMs)}`
    + (finished ? '' : '; stopped early; raise --runs or --seconds to search further'),
  ].join('\n');
}
