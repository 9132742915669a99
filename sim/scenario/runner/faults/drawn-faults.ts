// Turns a run with `chaos` into an ordinary scenario.

import { canAim, faultRule } from '../../file/faults.ts';
import type { ScenarioInput, WrittenFault } from '../../file/schema.ts';
import type { ScenarioResult } from '../result.ts';

/** The scenario with its drawn faults written out. It runs the same, event for event. */
export function withDrawnFaults(given: ScenarioInput, { chaos: drawn }: ScenarioResult): ScenarioInput {
  if (drawn === undefined) return given;
  const { chaos: _, faults = [], ...rest } = given;
  // Beside `chaos`, the seed has aimed none of the scenario's own faults.
  const own = faults.map((fault): WrittenFault =>
    canAim(faultRule.parse(fault)) && fault.when === undefined ? { aim: 'none', ...fault } : fault,
  );
  const isSettling = given.exitCodeFrom !== undefined || given.untilSettled === true;
  return { ...rest, faults: [...own, ...drawn.faults], ...(!isSettling && { duration: `${drawn.seconds}s` }) };
}
