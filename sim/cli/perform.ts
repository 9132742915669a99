// Runs one fault plan in this process, for `sim run` and `sim replay`.

import type { Inspect } from '../scenario/runner/simulated/actors.ts';
import { runPlan } from '../swarm/run.ts';
import type { RunOptions, RunResult } from '../swarm/run.ts';
import type { Recipe } from '../world/artefact.ts';
import { eventText, noteLine, notesText, planText, verdictText } from '../world/reporting/report.ts';

/** How many of the peers' last notes are printed before a violation. */
const notesMax = 40;

/** Prints the plan, the events if `trace` is set, and the verdict. `again` is the command that repeats the run. */
export function perform({ plan, canary, twin }: Recipe, trace: boolean, again: string, inspect?: Inspect): RunResult {
  console.log(planText(plan));
  const startedMs = performance.now();
  const traced = !trace
    ? {}
    : {
        onEvent: (line: Parameters<typeof eventText>[0]) => console.log(eventText(line)),
        onNote: (note: Parameters<typeof noteLine>[0]) => console.log(noteLine(note)),
      };
  const inspected: RunOptions =
    inspect === undefined
      ? {}
      : { inspect: (node, event, timeMs) => inspect(event, { node, timeMs, elapsedMs: null }) };
  const result = runPlan(plan, { canary, ...traced, ...inspected, ...(twin ? { twin } : {}) });
  if (result.violation !== null && !trace) console.log(notesText(result, notesMax));
  console.log(verdictText(result, performance.now() - startedMs, again));
  return result;
}
