// `npm run sim -- run` without a scenario: tests Shoal itself under a plan of faults, and prints the plan and the verdict.

import { Option } from 'commander';
import type { Command } from 'commander';
import { BadInput, readRecipe, writeArtefact } from '../world/artefact.ts';
import type { Recipe } from '../world/artefact.ts';
import type { FaultPlan } from '../world/faults/plan.ts';
import { ranElsewhere } from '../swarm/mutants/launch.ts';
import { withActorsFile } from './actors-file.ts';
import { asksToDebug } from './debug-flags.ts';
import { draw, drawFlags, seedText } from './options.ts';
import type { DrawFlags } from './options.ts';
import { givenFlags, runScenarioCommand, scenarioOnlyFlags } from './run.ts';
import type { RunFlags } from './run.ts';
import { swarm } from './swarm.ts';
import { optimizeLater } from './v8-flags.ts';

interface PlanFlags extends RunFlags, DrawFlags {
  readonly twin?: boolean;
  readonly plan?: string;
}

/** Makes the scenario of `sim run` optional, and adds the flags that choose a plan in its place. */
export function withPlanRuns(run: Command): Command {
  run.registeredArguments[0]?.argOptional();
  return drawFlags(run.optionsGroup('Options that test Shoal itself:'))
    .description("run a compose project's tests or a scenario; with neither, test Shoal itself")
    .option('--twin', 'also run without faults, and compare the final states')
    .addOption(
      new Option('--plan <file>', 'run the fault plan in this file instead of a random one').conflicts([
        'seed',
        'seeds',
        'peers',
        'minutes',
        'classes',
        'users',
      ]),
    )
    .action(dispatch);
}

async function dispatch(file: string | undefined, words: string[], flags: PlanFlags, command: Command): Promise<void> {
  if (file !== undefined) return runScenarioCommand(file, words, flags, command);
  const given = givenFlags(command);
  if (asksToDebug(given, words)) throw new BadInput('looking into a pod needs a scenario file');
  const stray = given.find((flag) => scenarioOnlyFlags.includes(flag));
  if (stray !== undefined) throw new BadInput(`${stray} needs a scenario file`);
  return runPlan(flags);
}

async function runPlan(flags: PlanFlags): Promise<void> {
  const { seeds, save } = flags;
  if (seeds !== undefined) return swarm({ jobs: 1, ...flags, seeds });
  const given = flags.plan === undefined ? bareRecipe(draw(flags.seed, flags)) : readRecipe(flags.plan);
  const recipe = withFlags(given, flags);
  if (await ranElsewhere(recipe.mutant)) return;
  const { perform } = await import('./perform.ts');
  optimizeLater();
  const again = flags.plan === undefined ? seedText(flags.seed, flags) : `--plan ${flags.plan}`;
  const rest = recipe.twin ? '--twin --trace' : '--trace';
  const result = await withActorsFile(flags.actors, (inspect) =>
    perform(recipe, flags.trace === true, `sim run ${again} ${rest}`, inspect),
  );
  if (save !== undefined) writeArtefact(save, { ...recipe, ...result });
  process.exitCode = result.violation === null ? 0 : 1;
}

const bareRecipe = (plan: FaultPlan): Recipe => ({ plan, canary: null, mutant: null, recorded: null, twin: false });

const withFlags = (recipe: Recipe, { canary, mutant, twin }: PlanFlags): Recipe => ({
  ...recipe,
  canary: canary ?? recipe.canary,
  mutant: mutant ?? recipe.mutant,
  twin: twin ?? recipe.twin,
});
