// Runs a scenario in the simulator.

import { resources } from '../../../cluster/objects/objects.ts';
import { list } from '../../../cluster/state/query.ts';
import { PollingLoops } from '../../programs/kernel/polling.ts';
import { BadInput } from '../../world/artefact.ts';
import { withDrawnFaults } from './faults/drawn-faults.ts';
import type { OutputLine } from '../file/lines.ts';
import { loadOutputChecks, loadVariant } from '../file/load.ts';
import type { Overrides, Scenario, ScenarioSource } from '../file/load.ts';
import { guardInspect } from './simulated/actors.ts';
import type { Inspect } from './simulated/actors.ts';
import { ChaosPlayer } from './chaos/chaos.ts';
import type { ChaosSetting } from './stage.ts';
import { withCluster } from './simulated/cluster.ts';
import type { Cluster, InspectedSpec } from './simulated/cluster.ts';
import { hostController } from './simulated/controllers.ts';
import { dateNotes } from './images/date.ts';
import type { Check } from './judging/expectations.ts';
import { effectsOf, strikesOf } from './explain/effects.ts';
import { watchIncidents } from './explain/incidents.ts';
import { gather, withDiagnosis, withRecording } from './explain/reruns.ts';
import type { Rerun, RerunOptions } from './explain/reruns.ts';
import { holdsOf, withoutUnsafeBreakpoints } from './explain/holds.ts';
import { LastLines } from './simulated/last-lines.ts';
import { enforceMemory } from './simulated/memory.ts';
import { openScenario } from './open.ts';
import { play } from './play.ts';
import type { Playing } from './play.ts';
import { runAndRepeat } from './judging/repeat.ts';
import type { CallListener } from './judging/repeat.ts';
import { neverRests, watchRest } from './simulated/rest.ts';
import { toSeconds } from './result.ts';
import type { ScenarioResult } from './result.ts';
import { requireFlagIfNeeded, sameImageWarnings, withImages } from './images/run-images.ts';
import { replayWarnings } from './saved-failure.ts';
import { startTraffic } from './traffic/measure.ts';
import { createWorkloadPlayer } from './workload/player.ts';
import { patternOf } from '../file/image-names.ts';

// Released programs import it from here.
export { setupWarnings } from './play.ts';

export interface RunOptions extends Omit<Overrides, 'platform'> {
  /** Overrides the scenario's seed. */
  readonly seed?: number | undefined;
  /** Runs the containers' images, like `--run-images`. */
  readonly runImages?: boolean | undefined;
  /** Checks that must hold after every commit, by description. */
  readonly always?: Readonly<Record<string, Check>>;
  /** Checks that must hold at the end. */
  readonly finally?: Readonly<Record<string, Check>>;
  /** Called about once a real second. */
  readonly onProgress?: (progress: RunProgress) => void;
  /**
   * Receives XState's inspection events for all actors. If this callback throws, it isn't called again, and the run
   * finishes and then rejects with that error.
   */
  readonly inspect?: Inspect | undefined;
  /** Records the programs' events, so that `scenarioPage` has the debugger. With `payloads`, also the data that they send and write. */
  readonly record?: 'events' | 'payloads' | undefined;
  /** Once this is aborted, the run rejects with its reason. */
  readonly signal?: AbortSignal | undefined;
}

interface PlayOptions extends RunOptions, RerunOptions, Pick<InspectedSpec, 'debuggingOf'> {
  readonly onCall?: CallListener;
  readonly isTimeUp?: ChaosSetting['isTimeUp'];
  /** Gets the whole output at the end, of which the result may have only a part. */
  readonly onOutput?: ((lines: readonly OutputLine[]) => void) | undefined;
}

export interface RunProgress {
  /** Simulated time since the applications started. Null until they have. */
  readonly elapsedMs: number | null;
  readonly pods: number;
}

const progressMs = 1_000;
/** Enough for the doubling pauses of an endless loop. A program may also spin briefly again and again. */
const spinWaitsMax = 14;
const spinWaitMsMax = 70_000;

/** Resolves whether or not the expectations held; see `passed`. Rejects with `BadInput` if the scenario is wrong. */
export async function runScenario(source: ScenarioSource, options: RunOptions = {}): Promise<ScenarioResult> {
  const { scenario, written } = await openScenario(source, options);
  const first = await gather((more) => runTwiceIfFailing(scenario, { ...options, ...more }), {});
  // A rerun with `chaos` would draw other faults, so its outcome would say nothing about this run.
  const listed = scenario.chaos && (await loadVariant(withDrawnFaults(written, first.result)));
  const rerun = rerunOf(listed ? withImages(listed, scenario.linux) : scenario, options);
  const safe = await withoutUnsafeBreakpoints(first.result, (holds) => rerun({ holds }));
  const result = safe ?? (await withDiagnosis(first.result, rerun, first.evidence));
  return options.record === undefined ? result : withRecording(result, rerun, options.record === 'payloads');
}

export function rerunOf(scenario: Scenario, { seed, signal, always = {}, finally: atEnd = {} }: RunOptions): Rerun {
  return (more) => runLoaded(scenario, { seed, signal, always, finally: atEnd, ...more });
}

export const hasFailed = ({ passed, symptoms }: ScenarioResult, isStrict = false): boolean =>
  !passed || (isStrict && symptoms.length > 0);

/**
 * Runs a scenario, and repeats a failure. Only a run with programs is repeated, because nothing else can bring in
 * chance.
 */
export function runTwiceIfFailing(scenario: Scenario, options: PlayOptions, isStrict = false): Promise<ScenarioResult> {
  const { seed, signal } = options;
  const { linux } = scenario;
  return runAndRepeat(
    (onCall, isRepeat) => runLoaded(scenario, isRepeat ? { seed, signal, onCall } : { ...options, onCall }),
    (result) => hasFailed(result, isStrict),
    linux && ((onCall) => runLoaded({ ...scenario, linux: { ...linux, isTraced: true } }, { seed, signal, onCall })),
  );
}

export async function runLoaded(scenario: Scenario, options: PlayOptions): Promise<ScenarioResult> {
  const pollingLoops = new PollingLoops();
  return pollingLoops.settle(() => attempt(scenario, options, pollingLoops));
}

async function attempt(scenario: Scenario, options: PlayOptions, pollingLoops: PollingLoops): Promise<ScenarioResult> {
  const { seed = scenario.seed, holds = scenario.holds ?? 'none', signal, keeps, debuggingOf } = options;
  if (!Number.isSafeInteger(seed) || seed < 0) throw new BadInput(`the seed must be a whole number, not ${seed}`);
  if (scenario.operator !== undefined) {
    throw new BadInput(
      `${scenario.locate(['controllers'])}: a program keeps its own clock; run it with \`shoal sim operator\``,
    );
  }
  requireFlagIfNeeded(scenario);
  if (scenario.hasNoCluster || scenario.crashStates?.state)
    return (await import('./crash-trial/replay.ts')).replayCrashState(scenario, options);
  const outputChecks = await loadOutputChecks(scenario);
  const lastLines = new LastLines();
  let stopProgress = (): void => {};
  let originMs: number | null = null;
  const guarded = options.inspect && guardInspect(options.inspect);
  const inspect: InspectedSpec['inspect'] =
    guarded &&
    ((node, event, timeMs) =>
      guarded.inspect(event, { node, timeMs, elapsedMs: originMs === null ? null : timeMs - originMs }));
  return withCluster({ ...scenario, seed, inspect, keeps, debuggingOf, holds, pollingLoops }, (cluster) => {
    const timer = setInterval(
      () =>
        options.onProgress?.({
          elapsedMs: originMs === null ? null : cluster.nowMs() - originMs,
          pods: list(cluster.state(), resources.pods).length,
        }),
      progressMs,
    ).unref();
    const abort = (): void => cluster.loop.spawn(Promise.reject(signal?.reason));
    signal?.addEventListener('abort', abort);
    if (signal?.aborted) abort();
    stopProgress = () => {
      clearInterval(timer);
      signal?.removeEventListener('abort', abort);
    };
    cluster.world.pods.events.on('call', (call) =>
      options.onCall?.(call, originMs === null ? null : toSeconds(cluster.nowMs() - originMs)),
    );
    if (scenario.linux !== undefined) lastLines.follow(cluster);
    const onReady = (): void => void (originMs = cluster.nowMs());
    return playSimulated(cluster, scenario, { ...options, outputChecks, onReady });
  })
    .catch((error: unknown) => Promise.reject(lastLines.addTo(error)))
    .finally(() => {
      stopProgress();
      guarded?.rethrow();
    });
}

/** Adds what only the simulator has: users' controllers, idle time, memory, traffic and the workload. */
async function playSimulated(
  cluster: Cluster,
  scenario: Scenario,
  options: Omit<Playing, 'models' | 'endOutput'> & RerunOptions & Pick<PlayOptions, 'isTimeUp'>,
): Promise<ScenarioResult> {
  const { chaos, workload, isDense = false } = scenario;
  const incidents = watchIncidents(cluster);
  for (const note of dateNotes(scenario)) cluster.notes.add(note);
  let originMs = 0;
  let visit: Promise<void> | undefined;
  options.onCluster?.(cluster);
  const result = await play(cluster, scenario, {
    ...options,
    onReady() {
      options.onReady();
      originMs = cluster.nowMs();
      visit = options.onStart?.(cluster);
      if (visit !== undefined) cluster.loop.spawn(visit);
    },
    models: {
      hostController: (controller, log) => hostController(cluster, controller, log),
      watchRest: () => (scenario.fastForward === false ? neverRests : watchRest(cluster)),
      createChaos: (stage, setting) =>
        chaos && new ChaosPlayer(cluster, { ...scenario, chaos }, stage, { ...setting, isTimeUp: options.isTimeUp }),
      workload: workload && createWorkloadPlayer(cluster, workload, isDense),
      startLoad(rest) {
        enforceMemory(cluster);
        return scenario.traffic && startTraffic(cluster, scenario.traffic, scenario.durationMs, rest);
      },
    },
    async endOutput() {
      await visit;
      cluster.kernel?.endOutput();
    },
  });
  await requireTrueVerdict(cluster, result.expectations);
  const warnings = [
    ...replayWarnings(scenario, result),
    ...sameImageWarnings(scenario),
    ...result.warnings,
    ...imageWarnings(cluster, scenario),
    ...(cluster.kernel?.warnings ?? []),
  ];
  const programWarnings = [...(result.programWarnings ?? []), ...(cluster.kernel?.warnings ?? [])];
  const { losses, uncaughtExceptions } = incidents;
  const strikes = strikesOf(result, originMs);
  options.onEvidence?.({ losses, strikes, originMs });
  return {
    ...result,
    ...(result.output && { effects: effectsOf(strikes, incidents, originMs) }),
    ...(cluster.kernel?.holds.hasSurveyed && { holds: holdsOf(cluster.kernel.holds.drawn, result, originMs) }),
    ...(uncaughtExceptions > 0 && { uncaughtExceptions }),
    warnings,
    ...(programWarnings.length > 0 && { programWarnings }),
    trace: cluster.world.hash(),
  };
}

/** Rejects with `BadInput` if a program loops for ever, or may have failed for lack of a system call. */
async function requireTrueVerdict(
  { kernel, loop, nowMs }: Cluster,
  expectations: ScenarioResult['expectations'],
): Promise<void> {
  if (kernel === undefined) return;
  const endMs = nowMs() + spinWaitMsMax;
  for (let waits = 0; waits < spinWaitsMax && kernel.undecidedMs() > 0 && nowMs() < endMs; waits += 1)
    await new Promise<void>((resolve) => loop.after(kernel.undecidedMs(), resolve));
  const failed = expectations.filter(({ passed }) => !passed);
  if (failed.length > 0) kernel.requireNoDenials(failed.map(({ expected, actual }) => `${expected}: ${actual}`));
}

export function imageWarnings({ programs }: Cluster, { images, locate }: Scenario): string[] {
  return images.flatMap((rule, i) => {
    if (programs.wasUsed(rule)) return [];
    const withPath = patternOf(`*/${rule.match}`);
    const meant = programs.images().find((image) => withPath.matches(image));
    const hint = meant === undefined ? '' : `; for ${meant}, write "*/${rule.match}"`;
    return `${locate(['images', i])}: "${rule.match}" matched no container's image${hint}`;
  });
}
