// A search as a source of runs. Results are read in the order of the plans, so the number of threads doesn't affect
// the findings.

import { BadInput } from '../../world/artefact.ts';
import type { Threads } from '../../world/threads.ts';
import type { Examination, RunSource } from '../examine/examination.ts';
import type { Problem } from '../examine/verdict.ts';
import type { Scenario } from '../file/load.ts';
import type { ScenarioResult } from '../runner/result.ts';
import type { ScenarioInput } from '../file/schema.ts';
import type { NotChecked } from '../file/surroundings/caveats.ts';
import { ChaosTally } from './chaos-account.ts';
import type { ChaosAccount } from './chaos-account.ts';
import { isChaos } from './chaos-plans.ts';
import type { ChaosOptions } from './chaos-plans.ts';
import { Planner, titleOf } from './planner.ts';
import { scenarioOf } from './plans.ts';
import type { Plan } from './plans.ts';
import { RemarkCollector } from './remarks.ts';
import type { SearchRemarks } from './remarks.ts';

export interface SearchSetup extends ChaosOptions {
  readonly scenario: Scenario;
  /** The scenario as it is written, with the search's seed. */
  readonly base: ScenarioInput;
  readonly threads: Threads<ScenarioInput, ScenarioResult>;
  /** Called when the budget is spent, or the user has interrupted the search. */
  readonly onTimeUp: () => void;
  readonly runsMax: number;
  readonly budgetMs: number;
  readonly signal: AbortSignal | undefined;
  readonly onRun: ((runs: number, findings: number) => void) | undefined;
}

export interface SearchAccount extends SearchRemarks {
  readonly assumptions: readonly string[];
  readonly notChecked: readonly NotChecked[];
  readonly coverage: readonly Coverage[];
  readonly hasPrograms?: boolean;
  /** With programs. Long runs never run out, so `coverage` knows only those that ran. */
  readonly chaos?: ChaosAccount;
  readonly isTestTemplate?: boolean;
}

interface Coverage {
  /** The kinds of a plan's moves, such as `rollout, then kill`. */
  readonly plans: string;
  readonly tried: number;
  readonly known: number;
  /** Plans that ran, but whose fault found no pod or line to hit. They don't count as tried. */
  readonly missed?: number;
}

/** What a search has once the scenario has run as it is written. */
interface Begun {
  readonly calm: ScenarioResult;
  readonly planner: Planner;
  readonly collector: RemarkCollector;
}

const timerMsMax = 2 ** 31;
/** Of the budget. */
export const shrinkingShare = 1 / 4;

export class PlannedRuns implements RunSource {
  readonly #setup: SearchSetup;
  readonly #deadlineMs: number;
  /** It holds once a finding waits to be shrunk. */
  readonly #earlyDeadlineMs: number;
  readonly #missed: Plan[] = [];
  readonly #tally: ChaosTally;
  #begun: Begun | undefined;
  #runs = 1;

  constructor(setup: SearchSetup) {
    this.#setup = setup;
    this.#deadlineMs = performance.now() + setup.budgetMs;
    this.#earlyDeadlineMs = performance.now() + setup.budgetMs * (1 - shrinkingShare);
    this.#tally = new ChaosTally(setup.also);
  }

  async play(examination: Examination): Promise<boolean> {
    const { signal, onTimeUp } = this.#setup;
    const leftMs = this.#deadlineMs - performance.now();
    const timer = leftMs < timerMsMax ? setTimeout(onTimeUp, leftMs) : undefined;
    signal?.addEventListener('abort', onTimeUp);
    try {
      return await this.#playAll(examination);
    } finally {
      clearTimeout(timer);
      signal?.removeEventListener('abort', onTimeUp);
    }
  }

  async #playAll(examination: Examination): Promise<boolean> {
    const { scenario, base, threads, signal } = this.#setup;
    const calm = await threads.run(base);
    const begun = {
      calm,
      planner: new Planner(scenario, calm, this.#setup),
      collector: new RemarkCollector(scenario, calm),
    };
    this.#begun = begun;
    const { result } = await examination.take({
      scenario: base,
      result: calm,
      symptoms: begun.collector.sift(calm, []),
    });
    begun.collector.noteWarnings(result);
    this.#tally.add(calm);
    for (const round of begun.planner.rounds()) await this.#playRound(round, begun, examination);
    return signal?.aborted !== true;
  }

  problems(): Problem[] {
    const failure = this.#begun?.planner.suiteFailure;
    const service = this.#setup.scenario.suite?.service;
    if (failure === undefined) return this.#untriedFaults();
    const message =
      failure === 'without faults'
        ? `${service} fails without any fault, so no fault was tried`
        : `${service} can't run twice, so no fault was tried; have it clean up, or pass --must-pass under-faults`;
    return [{ kind: 'failure', name: 'the suite is fit for a search', message }];
  }

  /** Undefined if not even the first run has ended. */
  account(): SearchAccount | undefined {
    if (this.#begun === undefined) return undefined;
    const { calm, planner, collector } = this.#begun;
    const { assumptions = [], notChecked = [] } = calm;
    const tried = planner.planned.slice(0, this.#runs);
    const known = [...tried, ...planner.planned.slice(this.#runs).filter((plan) => !plan.some(isChaos))];
    const remarks = collector.remarks();
    const ignoresAlso = calm.output === undefined && this.#setup.also.length > 0;
    return {
      assumptions,
      notChecked,
      ...remarks,
      ...(ignoresAlso && { warnings: [...remarks.warnings, '--also had no effect, because no pod ran a program'] }),
      coverage: coverageOf(known, tried, this.#missed),
      ...(calm.output && { hasPrograms: true, chaos: this.#tally.account() }),
      ...(this.#setup.scenario.testTemplate !== undefined && { isTestTemplate: true }),
    };
  }

  /** A slow suite can spend the whole budget on its runs without faults, and that must not pass as a search. */
  #untriedFaults(): Problem[] {
    const { scenario, signal, faultsMax } = this.#setup;
    if (this.#begun === undefined || scenario.suite === undefined || signal?.aborted) return [];
    if (this.#begun.calm.faults.length > 0 || this.#tally.faults > 0 || faultsMax === 0) return [];
    const message = 'the search ended before it had tried any fault; raise --budget or --runs';
    return [{ kind: 'error', name: 'a fault is tried', message }];
  }

  async #playRound(
    round: readonly Plan[],
    { calm, planner, collector }: Begun,
    examination: Examination,
  ): Promise<void> {
    const { base, threads, runsMax, signal, onRun } = this.#setup;
    const { suite, durationMs } = this.#setup.scenario;
    // A suite ends its run early, but its limit has to stay.
    const measures = suite === undefined ? calm : { ...calm, durationSeconds: durationMs / 1000 };
    const batch = round.slice(0, Math.max(0, runsMax - this.#runs)).map((plan) => scenarioOf(base, plan, measures));
    const endMs = (): number => (examination.hasWorkLeft ? this.#earlyDeadlineMs : this.#deadlineMs);
    const mayBegin = (): boolean => performance.now() < endMs() && !signal?.aborted;
    let done = 0;
    for await (const result of calm.output ? outcomesOf(threads, batch, mayBegin) : threads.map(batch, mayBegin)) {
      const scenario = batch[done] as ScenarioInput;
      const plan = round[done] as Plan;
      done += 1;
      this.#runs += 1;
      if (result instanceof BadInput) examination.takeEarlyEnd(scenario, result);
      else {
        const { isFinding, result: taken } = await examination.take({
          scenario,
          result,
          symptoms: collector.sift(result, plan),
        });
        collector.noteWarnings(taken);
        this.#tally.add(result);
        planner.learn(plan, result, isFinding);
        const added = (scenario.faults?.length ?? 0) - (base.faults?.length ?? 0);
        if (added > 0 && result.faults.length < calm.faults.length + added) this.#missed.push(plan);
      }
      onRun?.(this.#runs, examination.findings.length);
    }
  }
}

/** A fault may make a program spin or outgrow its memory. That ends its run, but not the search. */
async function* outcomesOf(
  threads: Threads<ScenarioInput, ScenarioResult>,
  batch: readonly ScenarioInput[],
  mayBegin: () => boolean,
): AsyncGenerator<ScenarioResult | BadInput> {
  let done = 0;
  for (;;) {
    try {
      for await (const result of threads.map(batch.slice(done), mayBegin)) {
        done += 1;
        yield result;
      }
      return;
    } catch (error) {
      if (!(error instanceof BadInput)) throw error;
      done += 1;
      yield error;
    }
  }
}

function coverageOf(known: readonly Plan[], tried: readonly Plan[], missed: readonly Plan[]): Coverage[] {
  const ran = Map.groupBy(tried, titleOf);
  const idle = Map.groupBy(missed, titleOf);
  return [...Map.groupBy(known, titleOf)].map(([plans, { length }]) => {
    const misses = idle.get(plans)?.length ?? 0;
    return {
      plans,
      tried: (ran.get(plans)?.length ?? 0) - misses,
      known: length,
      ...(misses > 0 && { missed: misses }),
    };
  });
}
