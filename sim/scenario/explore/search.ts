// Searches for what breaks a scenario.

import type { Platform } from '../../../sdk/rehearsal.ts';
import { BadInput } from '../../world/artefact.ts';
import { optionalChaosKinds } from '../file/chaos-kinds.ts';
import type { OptionalChaosKind } from '../file/chaos-kinds.ts';
import { Examination } from '../examine/examination.ts';
import type { Found, RunSource, Verdict } from '../examine/examination.ts';
import { Replayer } from '../examine/replayer.ts';
import type { Decision } from '../examine/verdict.ts';
import { scenarioLimits } from '../limits.ts';
import type { Failure } from '../runner/judging/failures.ts';
import { openScenario } from '../runner/open.ts';
import type { OpenOptions, OpenScenario } from '../runner/open.ts';
import type { PropertyTable } from '../runner/judging/properties.ts';
import type { ScenarioResult } from '../runner/result.ts';
import type { RunOptions } from '../runner/run.ts';
import type { ScenarioInput } from '../file/schema.ts';
import { PlannedRuns, shrinkingShare } from './planned-runs.ts';
import type { SearchAccount } from './planned-runs.ts';

/** With `always`, `finally` or a function in the scenario, the search uses only this thread. */
export interface ExploreOptions extends Pick<RunOptions, 'always' | 'finally'>, OpenOptions {
  /** Faults that one run may get besides the scenario's own. Default: 1, or with programs up to 40. */
  readonly faults?: number | undefined;
  /** Kinds of fault under which sound programs may fail, so that they are drawn only when asked for. */
  readonly also?: readonly OptionalChaosKind[] | undefined;
  /** No plan begins after this much real time. Default: five minutes, or no limit if `runs` is given. */
  readonly budgetMs?: number | undefined;
  /** Real time in which to look for the cause of each finding. Default: a fifth of `budgetMs`, or one minute. */
  readonly explainMs?: number | undefined;
  /** Plans to try at most. The same seed and number give the same findings. */
  readonly runs?: number | undefined;
  readonly seed?: number | undefined;
  readonly workers?: number;
  /** No plan begins once this is aborted, and the search resolves with what it has found. */
  readonly signal?: AbortSignal;
  readonly onRun?: (runs: number, findings: number) => void;
  /** Called as soon as there is a finding, and again once it has been shrunk. `index` is its place in `findings`. */
  readonly onFinding?: (finding: Finding, index: number) => void;
  /** Called as the shrinking of that finding begins. */
  readonly onShrink?: (index: number) => void;
}

export interface Finding {
  /** The symptoms and failed expectations that no earlier finding has. */
  readonly failures: readonly Failure[];
  /** The smallest scenario found that has them all. */
  readonly scenario: ScenarioInput;
  /** Its run, if that had programs. */
  readonly result?: ScenarioResult;
  /** The time or the runs for shrinking it ran out, so it may have faults that it doesn't need. */
  readonly mayShrinkFurther?: true;
}

export type { Failure };

export interface Exploration extends SearchAccount {
  readonly seed: number;
  readonly platform: Platform;
  readonly runs: number;
  readonly findings: readonly Finding[];
  /** The assertions, expectations and symptoms of all runs, except those for shrinking. */
  readonly table: PropertyTable;
  /** A search can also fail without a finding, or test nothing. */
  readonly verdict: Decision;
}

export interface Searched {
  readonly verdict: Verdict;
  /** Undefined if not even the first run has ended. */
  readonly exploration: Exploration | undefined;
  readonly replayer: Replayer;
}

export const budgetMsDefault = 300_000;
/** A cause can take 25 runs, which must not crowd out the search. */
const explainingShare = 1 / 5;
/** Shrinking a long run gets up to a quarter of the budget, since each attempt may be as long. `sim shrink` can go on. */
const drawnShrinkRunsMax = 40;
const drawnShrinkSecondsMin = 60;

export async function explore(source: string | ScenarioInput, options: ExploreOptions = {}): Promise<Exploration> {
  const { verdict, exploration } = await search(await openScenario(source, options), options);
  if (exploration === undefined || verdict.error !== undefined) throw verdict.error;
  return exploration;
}

/** `first` plays before the search, within the same budget and verdict. */
export async function search(
  { scenario, written }: OpenScenario,
  options: ExploreOptions,
  first?: RunSource,
): Promise<Searched> {
  if (scenario.operator !== undefined) throw new BadInput('a program keeps its own clock; use `shoal sim operator`');
  checkCounts(options);
  const { runs: runsMax = Infinity, seed = scenario.seed, signal, onRun, onFinding, onShrink } = options;
  const budgetMs = options.budgetMs ?? (runsMax === Infinity ? budgetMsDefault : Infinity);
  const replayer = replayerFor({ scenario, written }, options);
  const examination = new Examination(scenario, {
    isStrict: true,
    finds: 'each',
    replayer,
    shrinks: { runs: Infinity, seconds: Infinity },
    shrinksDrawn: {
      runs: drawnShrinkRunsMax,
      seconds: Math.max(drawnShrinkSecondsMin, (budgetMs * shrinkingShare) / 1_000),
    },
    shrinksLast: scenario.workload !== undefined,
    explains: {
      run: 'smallest',
      budgetMs: options.explainMs ?? (options.budgetMs ?? budgetMsDefault) * explainingShare,
    },
    onFinding: (found, index) => onFinding?.(findingOf(found), index),
    onShrink,
    signal,
  });
  const source = new PlannedRuns({
    scenario,
    base: { ...written, seed },
    threads: replayer.threads,
    faultsMax: options.faults,
    runsMax,
    budgetMs,
    also: options.also ?? [],
    onTimeUp: () => replayer.stopDrawingFaults(),
    signal,
    onRun,
  });
  let earlierRuns = 0;
  const verdict = await examination.run({
    async play() {
      const isComplete = (await first?.play(examination)) ?? true;
      earlierRuns = examination.verdictSoFar().runs;
      return isComplete && source.play(examination);
    },
    problems: (table) => [...(first?.problems?.(table) ?? []), ...source.problems()],
  });
  const runs = verdict.runs - earlierRuns;
  const { findings, table, outcome, exitCode, problems } = verdict;
  const account = source.account();
  const exploration = account && {
    seed,
    platform: scenario.platform ?? 'shoal',
    runs,
    findings: findings.map(findingOf),
    ...account,
    table,
    verdict: { outcome, exitCode, problems },
  };
  return { verdict, exploration, replayer };
}

function checkCounts(options: ExploreOptions): void {
  for (const [name, least] of [
    ['faults', 0],
    ['runs', 1],
    ['workers', 1],
  ] as const) {
    const value = options[name] ?? least;
    if (!Number.isInteger(value) || value < least)
      throw new BadInput(`${name} must be a whole number of at least ${least}, not ${value}`);
  }
  if ((options.faults ?? 0) > scenarioLimits.chaosFaultsMax)
    throw new BadInput(`faults must be at most ${scenarioLimits.chaosFaultsMax}, not ${options.faults}`);
  const unknown = options.also?.find((kind) => !optionalChaosKinds.includes(kind));
  if (unknown !== undefined) throw new BadInput(`also takes ${optionalChaosKinds.join(', ')}, not "${unknown}"`);
}

function replayerFor(
  { scenario, written }: Pick<OpenScenario, 'scenario' | 'written'>,
  options: ExploreOptions,
): Replayer {
  const { always, finally: atEnd, workers = 1, signal } = options;
  const checks = { ...(always && { always }), ...(atEnd && { finally: atEnd }) };
  const staysHere = Object.keys(checks).length > 0 || hasFunctions(written);
  return new Replayer({
    linux: scenario.linux,
    jobs: staysHere ? 1 : workers,
    usesThisThread: staysHere,
    checks,
    signal,
  });
}

/** Functions can't be sent to another thread. */
const hasFunctions = ({ expect = [], controllers = [] }: ScenarioInput): boolean =>
  [...expect, ...controllers].some((each) => 'module' in each && !['string', 'undefined'].includes(typeof each.module));

const findingOf = ({ scenario, failures, result, shrunk }: Found): Finding => ({
  scenario,
  failures,
  ...(result?.output && { result }),
  ...(shrunk?.isCutShort && { mayShrinkFurther: true }),
});
