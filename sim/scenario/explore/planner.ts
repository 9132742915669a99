// The order of a search's plans: each single change or fault first, and then a further fault at each moment when
// those runs changed something. With programs, long runs of many faults come between those, and never run out.

import { createRandom } from '../../../cluster/random.ts';
import type { Random } from '../../../cluster/random.ts';
import { scenarioLimits } from '../limits.ts';
import type { Scenario } from '../file/load.ts';
import type { ScenarioResult, SuiteResult } from '../runner/result.ts';
import { chaosMoves, isChaos } from './chaos-plans.ts';
import type { ChaosOptions } from './chaos-plans.ts';
import { changesFor, faultsAt, firstFaults, momentsOf } from './plans.ts';
import type { Move, Plan } from './plans.ts';

/** A suite is judged when it runs again after the faults, which proves nothing unless it can run twice without them. */
const suiteTwice: Move = {
  kind: 'suite twice',
  atSeconds: 0,
  forSeconds: 0,
  aftermathSeconds: 0,
  addTo: (scenario) => ({ ...scenario, faults: [], mustPass: 'twice' }),
};

/** Two of each mix. A plan of the cluster's faults costs more than a long run, and has a single fault. */
const longRunsPerPlan = 8;

export class Planner {
  /** In the order in which they run. The first is the scenario as it is written. */
  readonly planned: Plan[] = [[]];
  readonly #scenario: Scenario;
  readonly #calm: ScenarioResult;
  readonly #faultsMax: number | undefined;
  readonly #random: Random;
  /** Those that have yet to be planned. */
  readonly #longRuns: Move[];
  #next: Plan[] = [];
  #suiteFailure: SuiteResult['fails'];

  /** `calm` is the run of the scenario as it is written. */
  constructor(scenario: Scenario, calm: ScenarioResult, options: ChaosOptions) {
    const { faultsMax } = options;
    this.#scenario = scenario;
    this.#calm = calm;
    this.#faultsMax = faultsMax;
    this.#random = createRandom(calm.seed);
    const hasOwnTest = (scenario.testTemplate ?? scenario.workload) !== undefined;
    const hasLongRuns = hasOwnTest || (calm.output !== undefined && faultsMax !== 0);
    this.#longRuns = hasLongRuns ? chaosMoves(scenario, calm, options) : [];
    this.#suiteFailure = calm.suite?.fails;
  }

  /** Set if the suite fails by itself, so that faults could show nothing. */
  get suiteFailure(): SuiteResult['fails'] {
    return this.#suiteFailure;
  }

  /** Each round after the first has what `learn` has added during the one before. */
  *rounds(): Generator<readonly Plan[]> {
    if (this.#suiteFailure === undefined && this.#needsSecondRun()) {
      this.planned.push([suiteTwice]);
      yield [[suiteTwice]];
    }
    if (this.#suiteFailure !== undefined) return;
    let round = inTurns(this.#firstMoves().map((move) => [move]));
    this.#follow([], this.#calm);
    while (round.length + this.#next.length > 0 && this.planned.length < scenarioLimits.plansMax) {
      yield this.#plan(round.flatMap((plan) => [...this.#takeLongRuns(longRunsPerPlan), plan]));
      const ranked = this.#next.map((plan) => ({ plan, rank: this.#random.u32() }));
      round = inTurns(ranked.sort((a, b) => a.rank - b.rank).map(({ plan }) => plan));
      this.#next = [];
    }
    yield this.#plan(this.#takeLongRuns(Infinity));
  }

  #plan(round: readonly Plan[]): readonly Plan[] {
    for (const plan of round) this.planned.push(plan);
    return round;
  }

  #takeLongRuns(count: number): Plan[] {
    return this.#longRuns.splice(0, count).map((move) => [move]);
  }

  /** Only a run that showed nothing new gets further faults. */
  learn(plan: Plan, result: ScenarioResult, isFinding: boolean): void {
    if (plan[0] === suiteTwice) this.#suiteFailure = result.suite?.fails;
    else if (!isFinding && !plan.some(isChaos)) this.#follow(plan, result);
  }

  #needsSecondRun(): boolean {
    const { suite, faults } = this.#scenario;
    if (suite === undefined || suite.mustPass === 'under-faults') return false;
    // With `twice`, a scenario without faults has just done that.
    return faults.length > 0 || (suite.mustPass === 'after-faults' && this.#faultsMax !== 0);
  }

  #follow(plan: Plan, result: ScenarioResult): void {
    const scenario = this.#scenario;
    if (scenario.testTemplate !== undefined || this.#next.length >= scenarioLimits.plansMax) return;
    if (plan.filter(isFault).length >= (this.#faultsMax ?? 1)) return;
    const lastSeconds = plan.at(-1)?.atSeconds ?? 0;
    const faults = momentsOf(result, lastSeconds).flatMap((at) => faultsAt(at, scenario, this.#calm));
    for (const fault of faults) this.#next.push([...plan, fault]);
  }

  #firstMoves(): Move[] {
    const scenario = this.#scenario;
    if (scenario.testTemplate !== undefined) return [];
    return [...changesFor(scenario, this.#calm), ...(this.#faultsMax === 0 ? [] : firstFaults(scenario, this.#calm))];
  }
}

export const isFault = ({ kind }: Move): boolean =>
  !['rollout', 'scale', 'reapply', 'load', 'new nodes and rollout'].includes(kind);

export const titleOf = (plan: Plan): string => plan.map(({ kind }) => kind).join(', then ') || 'as written';

/** One plan of each sort comes before the second of any, so that a short search tries every sort. */
function inTurns(plans: readonly Plan[]): Plan[] {
  const ranked = [...Map.groupBy(plans, titleOf).values()].flatMap((sort) =>
    sort.map((plan, rank) => ({ plan, rank })),
  );
  return ranked.sort((a, b) => a.rank - b.rank).map(({ plan }) => plan);
}
