// Cuts a scenario into stages. Each does one thing, and ends when the operator and the cluster have settled.

import { BadInput } from '../world/artefact.ts';
import { drawForStep, expandFaults } from '../scenario/file/faults.ts';
import type { TimedFault } from '../scenario/file/faults.ts';
import type { Scenario } from '../scenario/file/load.ts';
import { describeStep } from '../scenario/file/steps.ts';
import type { UserStep } from '../scenario/runner/steps/steps.ts';
import type { Wait } from '../scenario/file/wait.ts';
import { operatorLimits } from '../serve/limits.ts';

export type StageAction =
  | { readonly type: 'start' }
  | { readonly type: 'step'; readonly step: UserStep }
  | { readonly type: 'fault' | 'recovery'; readonly fault: TimedFault };

export interface Stage {
  /** Fits after "during": `step 2 (delete Backup orders)`. */
  readonly title: string;
  readonly action: StageAction;
  /** The scenario's waits that follow the action, in order. */
  readonly waits: { readonly wait: Wait; readonly title: string }[];
  /** Simulated time until the scenario does the next thing. */
  lengthMs: number;
}

/** Stage 0 starts the operator on the scenario's manifests. */
export function stagesOf(scenario: Scenario): Stage[] {
  const ofOutput = scenario.expect.findIndex(
    (each) => (each.prints ?? each.neverPrints ?? each.sometimesPrints ?? each.module) !== undefined,
  );
  if (ofOutput >= 0) {
    const place = scenario.locate(['expect', ofOutput]);
    throw new BadInput(`${place}: an operator test doesn't judge what pods print; remove this expectation`);
  }
  const stage = (title: string, action: StageAction): Stage => ({ title, action, waits: [], lengthMs: 0 });
  let atMs = 0,
    last = stage('start-up', { type: 'start' });
  const timed = [{ atMs, stage: last }];
  function addFault(fault: TimedFault): Stage {
    if (fault.when) throw new BadInput('an operator test takes no "when"; use the steps "wait" and "fault"');
    const title = `the fault at ${fault.atMs / 1000} s (${fault.action} ${fault.targets.join(', ')})`;
    const begin = stage(title, { type: 'fault', fault });
    timed.push({ atMs: fault.atMs, stage: begin });
    const endMs = fault.atMs + (fault.forMs ?? Infinity);
    if (endMs < scenario.durationMs)
      timed.push({ atMs: endMs, stage: stage(`the recovery from ${title}`, { type: 'recovery', fault }) });
    return begin;
  }
  for (const [i, step] of scenario.changes.entries()) {
    const title = `step ${i + 1} (${describeStep(step)})`;
    atMs = step.atMs ?? atMs;
    if (step.action === 'sleep') atMs += step.forMs;
    else if (step.action === 'wait') last.waits.push({ wait: step.wait, title });
    else if (step.action === 'fault')
      last = addFault({ ...drawForStep(step.fault, i, scenario.nodes, scenario.seed), atMs });
    else timed.push({ atMs, stage: (last = stage(title, { type: 'step', step })) });
  }
  expandFaults(scenario.faults, scenario.nodes, scenario.seed, scenario.durationMs).forEach(addFault);
  if (timed.length > operatorLimits.stagesMax) {
    throw new BadInput(
      `an operator test takes at most ${operatorLimits.stagesMax} steps and faults; split the scenario`,
    );
  }
  timed.sort((a, b) => a.atMs - b.atMs);
  for (const [i, each] of timed.entries()) {
    const isFault = 'fault' in each.stage.action;
    const nextMs = timed[i + 1]?.atMs ?? Math.max(atMs, each.atMs + (isFault ? operatorLimits.afterFaultMs : 0));
    each.stage.lengthMs = nextMs - each.atMs;
  }
  return timed.map((each) => each.stage);
}
