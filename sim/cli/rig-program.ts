// The parser of `npm run sim`. It adds the commands and flags that test Shoal itself to those of `shoal sim`.

import { flushCompileCache } from 'node:module';
import { Command } from 'commander';
import { campaignCommand } from './campaign.ts';
import { checkCommand } from './check.ts';
import { mutantsCommand } from './mutants.ts';
import { withPlanPageFlags } from './plan-page.ts';
import { addCommand, userProgram } from './program.ts';
import { withPlanRuns } from './run-plan.ts';
import { scaleCommand } from './scale.ts';
import { sumCommand } from './sum.ts';
import { swarmCommand } from './swarm.ts';
import { optimizeLater } from './v8-flags.ts';

const examples = `
Examples that test Shoal itself
  npm run sim -- run --seed 7 --peers 5 --minutes 10           run a cluster under random faults
  npm run sim -- swarm --seeds 1..1000 --jobs 2 --save-failures failures
  npm run sim -- replay failures/seed-7.json --trace           repeat a saved run and print every event
  npm run sim -- shrink failures/seed-7.json                   find the smallest plan that still fails
  npm run sim -- replay failures/seed-7.json --page why.html   show the messages that led to the failure`;

export function rigProgram(): Command {
  const program = userProgram('npm run sim --').addHelpText('after', examples);
  for (const command of program.commands) {
    if (command.name() === 'run') withPlanRuns(command);
    if (command.name() === 'replay') withPlanPageFlags(command);
  }
  for (const make of [swarmCommand, checkCommand, campaignCommand, sumCommand, mutantsCommand, scaleCommand]) {
    addCommand(program, make().helpGroup('Commands that test Shoal itself:'));
  }
  addCommand(program, new Command('worker').description('run jobs for a parent process').action(work), {
    hidden: true,
  });
  return program;
}

async function work(): Promise<void> {
  const { serve } = await import('../swarm/search/jobs.ts');
  // Node would write the cache at the exit, but a worker ends by SIGKILL.
  flushCompileCache();
  optimizeLater();
  serve();
}
