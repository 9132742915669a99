// Finds the highest load at which a scenario's expectations hold for every seed.

import { BadInput } from '../../world/artefact.ts';
import { scenarioLimits } from '../limits.ts';
import { loadScenario } from '../file/load.ts';
import type { ScenarioSource } from '../file/load.ts';
import { peakRate, scaleTraffic } from '../file/traffic.ts';
import type { ScenarioResult } from './result.ts';
import { runLoaded } from './run.ts';

export interface CapacityOptions {
  /** The default is 1, 2 and 3. */
  readonly seeds?: readonly number[] | undefined;
  /** The client whose rate varies. The default is all of them, in proportion. */
  readonly client?: string | undefined;
  readonly onRun?: (factor: number, result: ScenarioResult) => void;
}

export interface Capacity {
  /** Of the scenario's rates. Null if the expectations fail at any load. */
  readonly factor: number | null;
  /** The varied clients' highest rates at that factor, in requests a second. */
  readonly rates: Readonly<Record<string, number>>;
  /** The run that failed at the lowest load. Null if none failed, however high the load. */
  readonly failure: { readonly factor: number; readonly result: ScenarioResult } | null;
  readonly runs: number;
}

/** The search ends when the loads that pass and fail are this close. */
const precision = 1.03;
const factorMin = 1 / 256;

/** Assumes that what holds at one load holds at a lower one. */
export async function findCapacity(source: ScenarioSource, options: CapacityOptions = {}): Promise<Capacity> {
  const { seeds = [1, 2, 3], client, onRun } = options;
  const scenario = await loadScenario(source);
  const { traffic, locate } = scenario;
  if (traffic === undefined) throw new BadInput(`${locate([])}: add "traffic", whose rates the search varies`);
  if (!scenario.expect.some((each) => each.client !== undefined)) {
    throw new BadInput(`${locate([])}: add an expectation such as {client: '*', minSuccess: 99%}`);
  }
  const varied = traffic.clients.filter(({ name }) => name === (client ?? name));
  const most = Math.max(0, ...varied.map(peakRate));
  if (most === 0)
    throw new BadInput(`there is no client ${client === undefined ? '' : `"${client}" `}that sends requests`);
  const factorMax = scenarioLimits.requestsPerSecondMax / most;
  const names = varied.map(({ name }) => name);
  let failure: Capacity['failure'] = null;
  let runs = 0;

  const holds = async (factor: number, seed: number): Promise<boolean> => {
    const result = await runLoaded({ ...scenario, traffic: scaleTraffic(traffic, factor, names) }, { seed });
    runs += 1;
    onRun?.(factor, result);
    if (!result.passed) failure = { factor, result };
    return result.passed;
  };

  /** The highest factor up to `ceiling` that holds with this seed. The first step down is `step`; later ones grow. */
  async function search(seed: number, start: number, ceiling: number, step: number): Promise<number> {
    let low = 0;
    let high = Infinity;
    for (
      let factor = start;
      high / low > precision && low < ceiling && factor >= factorMin;
      step = Math.min(4, step ** 2)
    ) {
      if (await holds(factor, seed)) low = factor;
      else high = factor;
      factor = low === 0 ? high / step : high === Infinity ? Math.min(ceiling, low * step) : Math.sqrt(low * high);
    }
    return low;
  }

  // Most seeds only have to confirm the result so far. When one lowers it, the others are asked again.
  let factor = await search(seeds[0] ?? 1, 1, factorMax, Math.SQRT2);
  for (let confirmed = 1, i = 1; confirmed < seeds.length && factor > 0; i++) {
    const found = await search(seeds[i % seeds.length] ?? 1, factor, factor, precision);
    confirmed = found === factor ? confirmed + 1 : 1;
    factor = found;
  }
  const rates = Object.fromEntries(varied.map((each) => [each.name, Number((peakRate(each) * factor).toPrecision(3))]));
  return { factor: factor > 0 ? factor : null, rates, failure, runs };
}
