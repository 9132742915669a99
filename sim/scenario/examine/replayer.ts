// Plays variants of an open scenario, and does what only runs that repeat allow: shrinking and explaining a failure.

import { BadInput } from '../../world/artefact.ts';
import { threadsFor } from '../../world/threads.ts';
import type { Threads } from '../../world/threads.ts';
import { loadVariant } from '../file/load.ts';
import type { Scenario } from '../file/load.ts';
import type { Evidence } from '../runner/explain/diagnosis.ts';
import { withoutUnsafeBreakpoints } from '../runner/explain/holds.ts';
import { gather, withDiagnosis, withRecording } from '../runner/explain/reruns.ts';
import type { Rerun } from '../runner/explain/reruns.ts';
import type { ScenarioResult, Symptom } from '../runner/result.ts';
import { rerunOf, runLoaded, runTwiceIfFailing } from '../runner/run.ts';
import type { RunOptions } from '../runner/run.ts';
import { withImages } from '../runner/images/run-images.ts';
import type { LinuxSetup } from '../runner/images/run-images.ts';
import type { ScenarioInput } from '../file/schema.ts';
import { shrinkScenario } from './shrink.ts';
import type { ShrinkOptions } from './shrink.ts';

export interface Run {
  /** What plays it again. It names its seed. */
  readonly scenario: ScenarioInput;
  readonly result: ScenarioResult;
  /** The symptoms that count, if not all of them do. */
  readonly symptoms?: readonly Symptom[];
  /** Its faults were drawn as it ran. */
  readonly isDrawn?: boolean;
  /** Its source has already shrunk and explained it. */
  readonly isFinal?: boolean;
  /** If the source has them, they save loading the scenario and running it once more. */
  readonly loaded?: Scenario;
  readonly evidence?: Evidence | undefined;
}

export interface ShrinkLimits {
  readonly runs: number;
  readonly seconds: number;
  /** Called as each run begins. */
  readonly onRun?: (runs: number, faultsLeft: number) => void;
}

export interface Shrunk {
  readonly smallest: Run;
  readonly runs: number;
  readonly isCutShort: boolean;
}

export interface ReplayOptions {
  readonly linux: LinuxSetup | undefined;
  readonly jobs: number;
  /** Whether this thread is one of the `jobs`. That saves loading the simulator again, but delays Ctrl-C. */
  readonly usesThisThread: boolean;
  /** They reach only this thread. */
  readonly checks?: Pick<RunOptions, 'always' | 'finally'>;
  /** Once this is aborted, shrinking and explaining begin no further run. */
  readonly signal?: AbortSignal | undefined;
}

export interface VariantSetup {
  readonly linux?: LinuxSetup | undefined;
  /** Shared by all threads. Once it is 1, runs with `chaos` draw no further faults. */
  readonly timeUp?: Int32Array;
}

export const variantThreads = (
  count: number,
  runHere?: (scenario: ScenarioInput) => Promise<ScenarioResult>,
  setup: VariantSetup = {},
): Threads<ScenarioInput, ScenarioResult> => threadsFor(import.meta.url, 'worker', count, setup, runHere);

export class Replayer {
  readonly threads: Threads<ScenarioInput, ScenarioResult>;
  readonly #options: ReplayOptions;
  readonly #timeUp = new Int32Array(new SharedArrayBuffer(Int32Array.BYTES_PER_ELEMENT));

  constructor(options: ReplayOptions) {
    const { jobs, usesThisThread, checks = {}, linux } = options;
    const runHere = async (variant: ScenarioInput): Promise<ScenarioResult> =>
      runLoaded(await this.#load(variant), { ...checks, isTimeUp: () => Atomics.load(this.#timeUp, 0) === 1 });
    this.threads = variantThreads(jobs, usesThisThread ? runHere : undefined, { linux, timeUp: this.#timeUp });
    this.#options = options;
  }

  /** The runs that have begun end after their current fault. */
  stopDrawingFaults(): void {
    Atomics.store(this.#timeUp, 0, 1);
  }

  /** Resolves to the run without breakpoints if those have made it fail, and otherwise to undefined. */
  async withoutUnsafeBreakpoints(run: Run): Promise<Run | undefined> {
    const result = await withoutUnsafeBreakpoints(run.result, (holds) => this.threads.run({ ...run.scenario, holds }));
    return result && { scenario: { ...run.scenario, holds: 'none' }, result, ...(run.symptoms && { symptoms: [] }) };
  }

  /** Finds the smallest scenario that still has the failures with these keys. */
  async shrink(
    run: Run,
    keys: readonly string[],
    limits: ShrinkLimits & Pick<ShrinkOptions, 'counts'>,
  ): Promise<Shrunk> {
    const { jobs, signal } = this.#options;
    const deadlineMs = performance.now() + limits.seconds * 1000;
    let runs = 0;
    let faultsLeft = run.result.faults.length;
    let isCutShort = false;
    const { scenario, result } = await shrinkScenario(run, {
      keys,
      counts: limits.counts,
      jobs,
      run: (variant) => {
        runs += 1;
        limits.onRun?.(runs, faultsLeft);
        return this.threads.run(variant);
      },
      mayRun() {
        isCutShort ||= signal?.aborted === true || runs >= limits.runs || performance.now() > deadlineMs;
        return !isCutShort;
      },
      onSmaller: (smaller) => void (faultsLeft = smaller.faults?.length ?? 0),
    });
    return { smallest: { scenario, result }, runs, isCutShort };
  }

  /** Adds whether the failure repeats, and its cause. No run for the cause begins after `budgetMs`. */
  async explain(run: Run, budgetMs: number): Promise<Run> {
    if (run.result.output === undefined || this.#options.signal?.aborted) return run;
    const checked = run.result.repeats === undefined ? await this.#checkRepeat(run) : run;
    const rerun = await this.#rerunOf(checked);
    const deadlineMs = performance.now() + budgetMs;
    const withinBudget: Rerun = async (options) => {
      if (this.#options.signal?.aborted) throw new BadInput('it was interrupted');
      if (performance.now() >= deadlineMs) throw new BadInput('its time was up; `shoal sim replay` has no such limit');
      return rerun(options);
    };
    return { ...checked, result: await withDiagnosis(checked.result, withinBudget, checked.evidence) };
  }

  /** Adds the events for the debugger's page. */
  async record(run: Run, hasPayloads: boolean): Promise<ScenarioResult> {
    if (run.result.output === undefined) return run.result;
    return withRecording(run.result, await this.#rerunOf(run), hasPayloads);
  }

  async #checkRepeat(run: Run): Promise<Run> {
    const loaded = await this.#load(run.scenario);
    const { checks } = this.#options;
    const { result, evidence } = await gather((more) => runTwiceIfFailing(loaded, { ...checks, ...more }, true), {});
    const repeats = result.repeats === true && result.trace === run.result.trace;
    return { ...run, loaded, evidence, result: { ...run.result, warnings: result.warnings, repeats } };
  }

  async #rerunOf({ loaded, scenario, result }: Run): Promise<Rerun> {
    return rerunOf(loaded ?? (await this.#load(scenario)), { ...this.#options.checks, seed: result.seed });
  }

  async #load(variant: ScenarioInput): Promise<Scenario> {
    return withImages(await loadVariant(variant), this.#options.linux);
  }
}
