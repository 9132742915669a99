// Searches for what breaks a scenario. It runs the scenario as it is, then with each single change or fault, and then
// adds a further fault at each moment when those runs changed something. Results are read in the order of the plans, so
// the number of threads doesn't affect the findings.

import { createRandom } from '../../../cluster/random.ts';
import { threadsFor } from '../../world/threads.ts';
import { BadInput } from '../../world/artefact.ts';
import { scenarioLimits } from '../limits.ts';
import { asWritten, loadScenario, loadVariant } from '../load.ts';
import type { Scenario } from '../load.ts';
import type { ScenarioResult } from '../runner/result.ts';
import type { ScenarioInput } from '../schema.ts';
import { failuresOf } from '../runner/failures.ts';
import type { Failure } from '../runner/failures.ts';
import { PropertyTally } from '../runner/properties.ts';
import type { PropertyTable } from '../runner/properties.ts';
import { aimedFaults, programFaults, programFaultsAt } from './program-plans.ts';
import { shrinkScenario } from './shrink.ts';
import { templateMoves } from './template-plans.ts';
import { runLoaded, runTwiceIfFailing } from '../runner/run.ts';
import type { RunOptions } from '../runner/run.ts';
import { recordOf, withImages, withImagesIf } from '../runner/run-images.ts';
import type { LinuxSetup } from '../runner/run-images.ts';
import { changesFor, faultsAt, firstFaults, momentsOf, scenarioOf } from './plans.ts';
import type { Move, Plan } from './plans.ts';
import type { Platform } from '../../../sdk/rehearsal.ts';
import type { Threads } from '../../world/threads.ts';
import { displayName } from '../runner/result.ts';
import type { NotChecked } from '../surroundings/caveats.ts';

/** With `always`, `finally` or a function in the scenario, the search uses only this thread. */
export interface ExploreOptions extends Pick<RunOptions, 'always' | 'finally' | 'runImages'> {
  /** Faults that one run may get besides the scenario's own. Default: 1, or 4 for a test template. */
  readonly faults?: number | undefined;
  /** No plan begins after this much real time. Default: five minutes, or no limit if `runs` is given. */
  readonly budgetMs?: number | undefined;
  /** Plans to try at most. The same seed and number give the same findings. */
  readonly runs?: number | undefined;
  /** In place of the scenario's. */
  readonly platform?: Platform | undefined;
  readonly seed?: number | undefined;
  readonly workers?: number;
  /** No plan begins once this is aborted, and the search resolves with what it has found. */
  readonly signal?: AbortSignal;
  readonly onRun?: (runs: number, findings: number) => void;
}

export interface Finding {
  /** The symptoms and failed expectations that no earlier finding has. */
  readonly failures: readonly Failure[];
  /** The smallest scenario found that has them all. */
  readonly scenario: ScenarioInput;
  /** Its run, if that had programs. */
  readonly result?: ScenarioResult;
}

export type { Failure };

/** Of the finding in which a program met a limit of the simulator. */
export const earlyEndKey = 'ends early';

const laterWarningsMax = 20;

export interface Exploration {
  readonly seed: number;
  readonly platform: Platform;
  readonly assumptions: readonly string[];
  readonly notChecked: readonly NotChecked[];
  readonly runs: number;
  readonly findings: readonly Finding[];
  /** Minor symptoms that followed one of the search's own faults. They are not findings. */
  readonly notes: readonly string[];
  /** Those of the scenario as it is written, and those about programs in any run. */
  readonly warnings: readonly string[];
  /** Likewise its notes, such as the containers that ran no program. */
  readonly runNotes?: readonly string[];
  readonly coverage: readonly Coverage[];
  /** Its plans are drawn at random, so `coverage` knows only those that ran. */
  readonly isTestTemplate?: boolean;
  /** The assertions, expectations and symptoms of all runs, except those for shrinking. */
  readonly table: PropertyTable;
}

interface Coverage {
  /** The kinds of a plan's moves, such as `rollout, then kill`. */
  readonly plans: string;
  readonly tried: number;
  readonly known: number;
  /** Plans that ran, but whose fault found no pod or line to hit. They don't count as tried. */
  readonly missed?: number;
}

export async function explore(source: string | ScenarioInput, options: ExploreOptions = {}): Promise<Exploration> {
  const { platform } = options;
  const own = await loadScenario(source);
  const written = {
    ...(typeof source === 'string' ? asWritten(source) : source),
    name: own.name,
    ...(platform && { platform }),
  };
  const scenario = platform === undefined ? own : await loadVariant(written);
  if (scenario.operator !== undefined) throw new BadInput('a program keeps its own clock; use `shoal sim test`');
  const { faults: faultsMax = 1, runs: runsMax = Infinity, seed = scenario.seed, workers = 1, onRun } = options;
  for (const [name, least] of [
    ['faults', 0],
    ['runs', 1],
    ['workers', 1],
  ] as const) {
    const value = options[name] ?? least;
    if (!Number.isInteger(value) || value < least)
      throw new BadInput(`${name} must be a whole number of at least ${least}, not ${value}`);
  }
  const { linux } = await withImagesIf(options.runImages, scenario);
  const load = async (variant: ScenarioInput): Promise<Scenario> => withImages(await loadVariant(variant), linux);
  const deadlineMs = performance.now() + (options.budgetMs ?? (runsMax === Infinity ? 300_000 : Infinity));
  const base: ScenarioInput = { ...written, seed, ...recordOf(linux) };
  const checks = {
    ...(options.always && { always: options.always }),
    ...(options.finally && { finally: options.finally }),
  };
  const staysHere = Object.keys(checks).length > 0 || hasFunctions(base);
  const jobs = staysHere ? 1 : workers;
  const threads = exploreThreads(
    jobs,
    staysHere ? async (each) => runLoaded(await load(each), checks) : undefined,
    linux,
  );
  const findings: Finding[] = [],
    seen = new Set<string>(),
    planned: Plan[] = [[]];
  const notes = new Map<string, string>();
  const runNotes = new Set<string>();
  const laterWarnings = new Set<string>();
  const missed: Plan[] = [];
  const properties = new PropertyTally({ isStrict: true });
  let runs = 1;
  let calm: ScenarioResult;

  async function shrink(full: ScenarioInput, result: ScenarioResult, found: readonly Failure[]): Promise<Finding> {
    const keys = found.map(({ key }) => key);
    const mayRun = (): boolean => !options.signal?.aborted;
    const best = await shrinkScenario({ scenario: full, result }, { keys, jobs, mayRun, run: threads.run });
    const failures = best.result === result ? found : failuresOf(best.result).filter(({ key }) => keys.includes(key));
    if (result.output === undefined) return { scenario: best.scenario, failures };
    const checked = await runTwiceIfFailing(await load(best.scenario), checks, true);
    const repeats = checked.repeats === true && checked.trace === best.result.trace;
    return { scenario: best.scenario, failures, result: { ...best.result, warnings: checked.warnings, repeats } };
  }

  function keepRemarks(result: ScenarioResult, plan: Plan): void {
    // Each run of a test template has other commands, and so other notes.
    if (plan.length === 0 || scenario.testTemplate) for (const note of result.notes ?? []) runNotes.add(note);
    for (const text of result.programWarnings ?? []) if (laterWarnings.size < laterWarningsMax) laterWarnings.add(text);
  }

  /** Returns whether the run had nothing new. */
  async function judge(played: ScenarioInput, result: ScenarioResult, plan: Plan = []): Promise<boolean> {
    const minor = plan.some(isFault) ? result.symptoms.filter((each) => each.minor) : [];
    for (const { subject, message } of minor)
      notes.set(
        subject,
        notes.get(subject) ?? `after a node has returned, ${message}. Only rebalancing moves pods back`,
      );
    for (const app of titleOf(plan) === 'kill' ? result.applications : []) {
      if (app.replicas === 1 && app.minReady === 0 && app.timeline[0]?.ready === 1)
        notes.set(displayName(app), `${displayName(app)} has one replica, so it is down with its node`);
    }
    // Whatever is done to an application that never started shows the same mistake again.
    const broken = plan.length === 0 ? [] : neverStarted(calm);
    const symptoms = result.symptoms.filter((each) => !minor.includes(each) && !broken.includes(each.subject));
    keepRemarks(result, plan);
    properties.add({ ...result, symptoms });
    const fresh = failuresOf({ ...result, symptoms }).filter(({ key }) => !seen.has(key));
    for (const { key } of fresh) seen.add(key);
    if (fresh.length > 0) findings.push(await shrink(played, result, fresh));
    return fresh.length === 0;
  }

  function hasMissed({ faults = [] }: ScenarioInput, result: ScenarioResult): boolean {
    const added = faults.length - (base.faults?.length ?? 0);
    return added > 0 && result.faults.length < calm.faults.length + added;
  }

  /** Only the first is a finding, since one spinning program would otherwise make dozens. */
  function noteEarlyEnd(played: ScenarioInput, { message }: BadInput): void {
    const key = earlyEndKey;
    if (seen.has(key)) return;
    seen.add(key);
    findings.push({ scenario: played, failures: [{ key, message: `the run ends early: ${message}`, story: [] }] });
  }

  try {
    calm = await threads.run(base);
    await judge(base, calm);
    const random = createRandom(seed);
    const newAims = aimedFaults(scenario, calm, random);
    function followUps(plan: Plan, result: ScenarioResult): Plan[] {
      if (scenario.testTemplate !== undefined || plan.filter(isFault).length >= faultsMax) return [];
      const lastSeconds = plan.at(-1)?.atSeconds ?? 0;
      const timed = momentsOf(result, lastSeconds).flatMap((at) => [
        ...programFaultsAt(at, scenario, calm),
        ...faultsAt(at, scenario, calm),
      ]);
      return [...newAims(result, lastSeconds), ...timed].map((fault) => [...plan, fault]);
    }
    function firstMoves(): Move[] {
      if (scenario.testTemplate !== undefined) return templateMoves(calm, random, options.faults);
      if (faultsMax === 0) return changesFor(scenario, calm);
      return [
        ...programFaults(scenario, calm, random),
        ...newAims(calm, 0),
        ...changesFor(scenario, calm),
        ...firstFaults(scenario, calm),
      ];
    }
    const singles = firstMoves();
    let round = [true, false].flatMap((isFirst) =>
        inTurns(singles.filter(({ isFirstChoice = false }) => isFirstChoice === isFirst).map((move) => [move])),
      ),
      next = followUps([], calm);
    while (round.length + next.length > 0 && planned.length < scenarioLimits.plansMax) {
      for (const plan of round) planned.push(plan);
      const batch = round.slice(0, Math.max(0, runsMax - runs)).map((plan) => scenarioOf(base, plan, calm));
      const mayBegin = (): boolean => performance.now() < deadlineMs && !options.signal?.aborted;
      let done = 0;
      for await (const result of calm.output ? outcomesOf(threads, batch, mayBegin) : threads.map(batch, mayBegin)) {
        const played = batch[done] as ScenarioInput;
        if (result instanceof BadInput) noteEarlyEnd(played, result);
        else if ((await judge(played, result, round[done])) && next.length < scenarioLimits.plansMax)
          next = next.concat(followUps(round[done] ?? [], result));
        if (!(result instanceof BadInput) && hasMissed(played, result)) missed.push(round[done] ?? []);
        runs += 1;
        onRun?.(runs, findings.length);
        done += 1;
      }
      const shuffled = next.map((plan) => ({ plan, rank: random.u32() })).sort((a, b) => a.rank - b.rank);
      [round, next] = [inTurns(shuffled.map(({ plan }) => plan)), []];
    }
  } finally {
    await threads.close();
  }
  const isDrawn = scenario.testTemplate !== undefined;
  const coverage = coverageOf(isDrawn ? planned.slice(0, runs) : planned, runs, missed);
  const { assumptions = [], notChecked = [] } = calm;
  const reported = (calm.unready ?? []).filter(({ application }) => neverStarted(calm).includes(application));
  const warnings = calm.warnings.filter((text) => !reported.some(({ warning }) => warning === text));
  return {
    seed,
    platform: scenario.platform ?? 'shoal',
    assumptions,
    notChecked,
    runs,
    findings,
    notes: [...notes.values()],
    ...(runNotes.size > 0 && { runNotes: [...runNotes] }),
    warnings: [...new Set([...warnings, ...laterWarnings])],
    coverage,
    ...(isDrawn && { isTestTemplate: true }),
    table: properties.table(options.signal?.aborted !== true),
  };
}

function coverageOf(planned: readonly Plan[], runs: number, missed: readonly Plan[]): Coverage[] {
  const ran = Map.groupBy(planned.slice(0, runs), titleOf);
  const idle = Map.groupBy(missed, titleOf);
  return [...Map.groupBy(planned, titleOf)].map(([plans, { length }]) => {
    const misses = idle.get(plans)?.length ?? 0;
    return {
      plans,
      tried: (ran.get(plans)?.length ?? 0) - misses,
      known: length,
      ...(misses > 0 && { missed: misses }),
    };
  });
}

export const exploreThreads = (
  count: number,
  runHere?: (scenario: ScenarioInput) => Promise<ScenarioResult>,
  linux?: LinuxSetup,
): Threads<ScenarioInput, ScenarioResult> => threadsFor(import.meta.url, 'worker', count, linux, runHere);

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

/** Functions can't be sent to another thread. */
const hasFunctions = ({ expect = [], controllers = [] }: ScenarioInput): boolean =>
  [...expect, ...controllers].some((each) => 'module' in each && !['string', 'undefined'].includes(typeof each.module));

const isFault = ({ kind }: Move): boolean =>
  !['rollout', 'scale', 'reapply', 'load', 'new nodes and rollout'].includes(kind);
const titleOf = (plan: Plan): string => plan.map(({ kind }) => kind).join(', then ') || 'as written';

const neverStarted = ({ symptoms }: ScenarioResult): string[] =>
  symptoms
    .filter(({ kind, isFromSetUp }) => isFromSetUp && (kind === 'replicas' || kind === 'pending'))
    .map(({ subject }) => subject);

/** One plan of each sort comes before the second of any, so that a short search tries every sort. */
function inTurns(plans: readonly Plan[]): Plan[] {
  const ranked = [...Map.groupBy(plans, titleOf).values()].flatMap((sort) =>
    sort.map((plan, rank) => ({ plan, rank })),
  );
  return ranked.sort((a, b) => a.rank - b.rank).map(({ plan }) => plan);
}
