// `sim replay FILE`: runs an artefact or a plan again, and says whether it is the run that was recorded.
// What always holds: exit code 1 if an oracle speaks, or if the same code gives the trace differs from the recording.

import { Command } from 'commander';
import { BadInput, differences, planDigest, provenance, readRecipe } from '../world/artefact.ts';
import type { Artefact, Provenance } from '../world/artefact.ts';
import type { Violation } from '../world/check/oracle.ts';
import { ranElsewhere } from '../swarm/mutants/launch.ts';
import { checkPageName } from './outputs.ts';
import type { PlanPageFlags } from './plan-page.ts';
import { optimizeLater } from './v8-flags.ts';

interface ReplayFlags extends PlanPageFlags { readonly trace?: boolean; readonly page?: string }

export function replayCommand(): Command {
  return new Command('replay')
    .description('repeat a saved failure')
    .argument('<file>', 'written by `explore`, `run --save` or `shrink`')
    .option('--trace', 'print a line per event')
    .option('--page <file.html>', "also write the debugger's page", checkPageName)
    .action(replay);
}

async function replay(file: string, flags: ReplayFlags): Promise<void> {
  const { trace, page } = flags;
  const isScenario = /\.ya?ml$/i.test(file);
  const choosesEvents = flags.events !== undefined || flags.until !== undefined;
  if (choosesEvents && (isScenario || page === undefined)) throw new BadInput('--events and --until need a plan and --page');
  if (isScenario) return (await import('./replay-scenario.ts')).replayScenario(file, flags);
  const recipe = readRecipe(file);
  if (await ranElsewhere(recipe.mutant)) return;
  const { perform } = await import('./perform.ts');
  optimizeLater();
  const result = perform(recipe, trace === true, `sim replay ${file} --trace`);
  const verdict = compare(recipe.recorded, result, provenance());
  console.log(verdict.text);
  if (page !== undefined) await (await import('./plan-page.ts')).writePlanPage(page, recipe, verdict.text, flags);
  process.exitCode = result.violation === null && !verdict.wrong ? 0 : 1;
}

/** In words, and whether it can't be: what is the same in everything must have the same trace. */
export function compare(
  was: Artefact | null, is: { readonly hash: string; readonly violation: Violation | null }, now: Provenance,
): { readonly text: string; readonly wrong: boolean } {
  if (was === null) return { text: 'a bare plan: there is no trace to compare with', wrong: false };
  if (was.hash === '') {
    return { text: 'the recorded run did not finish: there is no trace to compare with', wrong: false };
  }
  if (was.hash === is.hash) return { text: 'the same trace as recorded, bit for bit', wrong: false };
  const isEdited = was.planned !== undefined && was.planned !== planDigest(was.plan);
  const changed = [...isEdited ? ['the plan was edited'] : [], ...differences(was, now)];
  const wanted = was.violation?.oracle ?? 'a pass', found = is.violation?.oracle ?? 'a pass';
  return {
    text: [
      `the trace differs from the recording: ${was.hash} then, ${is.hash} now`,
      `  verdict: ${wanted} then, ${found === wanted ? 'the same' : found} now`,
      ...changed.length === 0
        ? ['  commit, packages and Node are the same: the run is not deterministic; see `sim determinism`']
        : changed.map((each) => `  ${each}`),
    ].join('\n'),
    wrong: changed.length === 0,
  };
}
