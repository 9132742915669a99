// Runs a scenario: starts the cluster and its applications, plays the timeline, and judges the result.

import { resources } from '../../../cluster/objects/objects.ts';
import { storage } from '../../../cluster/objects/kinds/storage.ts';
import type { PersistentVolumeClaim } from '../../../cluster/objects/kinds/storage.ts';
import type { KubeEvent, Pod } from '../../../cluster/objects/types.ts';
import { list } from '../../../cluster/state/query.ts';
import { BadInput } from '../../world/artefact.ts';
import { scenarioLimits } from '../limits.ts';
import { judgeLines, patternWarnings, runOutputCheck } from './line-checks.ts';
import type { OutputLine } from '../lines.ts';
import { loadOutputChecks, loadScenario } from '../load.ts';
import type { Scenario, ScenarioSource } from '../load.ts';
import type { NamedOutputCheck } from '../output-check.ts';
import { guardInspect } from './actors.ts';
import type { Inspect } from './actors.ts';
import { countReplicas, isReplica, listApplications, missingReason } from './applications.ts';
import { applyManifests, isSkipped } from './apply.ts';
import { withCluster } from './cluster.ts';
import type { Cluster, InspectedSpec } from './cluster.ts';
import { hostController } from './controllers.ts';
import { watchCheck, watchExpectation } from './expectations.ts';
import type { Check } from './expectations.ts';
import { startMeasuring } from './measure.ts';
import { enforceMemory } from './memory.ts';
import { excerptOf, recordOutput } from './output.ts';
import { podsNamedBy } from './pod-faults.ts';
import { runAndRepeat } from './repeat.ts';
import type { CallListener } from './repeat.ts';
import { neverRests, watchRest } from './rest.ts';
import { displayName, firstFailureAt, toSeconds } from './result.ts';
import type { ScenarioResult } from './result.ts';
import { prepareNodes, settle } from './setup.ts';
import { nodesNamedBy } from './strike.ts';
import { traceCauses } from './symptoms/causes.ts';
import { recordExceptions } from './symptoms/exceptions.ts';
import { watchSymptoms } from './symptoms/watch.ts';
import { playTimeline } from './timeline.ts';
import { startTraffic } from './traffic/measure.ts';
import { release } from './release.ts';

export interface RunOptions {
  /** Overrides the scenario's seed. */
  readonly seed?: number | undefined;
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
  /** Once this is aborted, the run rejects with its reason. */
  readonly signal?: AbortSignal | undefined;
}

interface PlayOptions extends RunOptions {
  readonly onCall?: CallListener;
  /** Gets the whole output at the end, of which the result may have only a part. */
  readonly onOutput?: ((lines: readonly OutputLine[]) => void) | undefined;
}

export interface RunProgress {
  /** Simulated time since the applications started. Null until they have. */
  readonly elapsedMs: number | null;
  readonly pods: number;
}

const progressMs = 1_000;

/** Resolves whether or not the expectations held; see `passed`. Rejects with `BadInput` if the scenario is wrong. */
export async function runScenario(source: ScenarioSource, options: RunOptions = {}): Promise<ScenarioResult> {
  return runTwiceIfFailing(await loadScenario(source), options);
}

export const hasFailed = ({ passed, symptoms }: ScenarioResult, isStrict = false): boolean =>
  !passed || (isStrict && symptoms.length > 0);

/** Only a run with programs is repeated, because nothing else can bring in chance. */
export function runTwiceIfFailing(scenario: Scenario, options: PlayOptions, isStrict = false): Promise<ScenarioResult> {
  const { seed, signal } = options;
  return runAndRepeat(
    (onCall, isRepeat) => runLoaded(scenario, isRepeat ? { seed, signal, onCall } : { ...options, onCall }),
    (result) => hasFailed(result, isStrict),
  );
}

export async function runLoaded(scenario: Scenario, options: PlayOptions): Promise<ScenarioResult> {
  const { seed = scenario.seed, signal } = options;
  if (!Number.isSafeInteger(seed) || seed < 0) throw new BadInput(`the seed must be a whole number, not ${seed}`);
  if (scenario.program !== undefined) {
    throw new BadInput(
      `${scenario.locate(['controllers'])}: a program keeps its own clock; run it with \`shoal sim test\``,
    );
  }
  const outputChecks = await loadOutputChecks(scenario);
  let stopProgress = (): void => {};
  let originMs: number | null = null;
  const guarded = options.inspect && guardInspect(options.inspect);
  const inspect: InspectedSpec['inspect'] =
    guarded &&
    ((node, event, timeMs) =>
      guarded.inspect(event, { node, timeMs, elapsedMs: originMs === null ? null : timeMs - originMs }));
  return withCluster({ ...scenario, seed, inspect }, (cluster) => {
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
    return play(cluster, scenario, outputChecks, options, () => {
      originMs = cluster.nowMs();
    });
  }).finally(() => {
    stopProgress();
    guarded?.rethrow();
  });
}

async function play(
  cluster: Cluster,
  scenario: Scenario,
  outputChecks: readonly NamedOutputCheck[],
  options: PlayOptions,
  onReady: () => void,
): Promise<ScenarioResult> {
  const causes = traceCauses(cluster);
  const reportExceptions = recordExceptions(cluster, causes);
  const record = recordOutput(cluster);
  await prepareNodes(cluster);
  await (scenario.standIns ? release(cluster, scenario, 'install') : applyManifests(cluster, scenario.manifests));
  cluster.release = scenario.manifests;
  const judges = [
    ...scenario.expect.map((each, i) =>
      watchExpectation(cluster, each, (path) => scenario.locate(['expect', i, ...path])),
    ),
    ...(['always', 'finally'] as const).flatMap((when) =>
      Object.entries(options[when] ?? {}).map(([expected, check]) => watchCheck(cluster, expected, check, when)),
    ),
  ];
  const log: { atMs: number; message: string }[] = [];
  const controllers = scenario.controllers.map((controller) =>
    hostController(cluster, controller, (message) => {
      if (log.push({ atMs: cluster.nowMs(), message }) > scenarioLimits.logLinesMax) log.shift();
    }),
  );
  if (!scenario.standIns || controllers.length > 0) await settle(cluster);
  cluster.isSetUp = true;
  const warnings = setupWarnings(cluster, scenario);

  onReady();
  const originMs = cluster.nowMs();
  const rest = scenario.fastForward === false ? neverRests : watchRest(cluster);
  const measured = startMeasuring(cluster, rest);
  const { explain, isDecided } = watchSymptoms(cluster, causes, reportExceptions, scenario.durationMs);
  enforceMemory(cluster);
  const traffic = scenario.traffic && startTraffic(cluster, scenario.traffic, scenario.durationMs, rest);
  // Steps and controllers may still create what the traffic names.
  if (scenario.changes.length + controllers.length === 0) traffic?.checkNames();
  const timeline = await playTimeline(cluster, scenario, isDecided, record);
  traffic?.checkNames();
  const measures = { ...measured(), ...(traffic && { traffic: traffic.result(timeline.faults) }) };
  const verdicts = controllers.map((verdict) => verdict());
  const expectations = [
    ...judges.flatMap((judge) => judge(measures)),
    ...timeline.expectations,
    ...verdicts.flatMap(({ failures }) => failures),
  ];
  const durationSeconds = toSeconds(scenario.untilSettled ? cluster.nowMs() - originMs : scenario.durationMs);
  cluster.kernel?.endOutput();
  const output = record.finish(originMs);
  options.onOutput?.(output.lines);
  const ofOutput = [
    ...scenario.expect.flatMap((each) => judgeLines(each, output)),
    ...outputChecks.map((each) => runOutputCheck(each, output, { faults: timeline.faults, durationSeconds })),
  ];
  const explained = explain(measures, expectations);
  const notes = [...output.notes, ...cluster.notes];
  return {
    name: scenario.name,
    seed: cluster.spec.seed,
    passed: [...expectations, ...ofOutput].every(({ passed }) => passed),
    durationSeconds,
    ...(scenario.caveats && {
      assumptions: [scenario.caveats, cluster.caveats].flatMap(({ assumptions }) => assumptions),
      notChecked: [scenario.caveats, cluster.caveats].flatMap(({ notChecked }) => notChecked),
    }),
    ...measures,
    faults: timeline.faults,
    ...explained,
    expectations: [...explained.expectations, ...ofOutput],
    controllers: verdicts.map(({ result }) => result),
    warnings: [
      ...warnings,
      ...timeline.warnings,
      ...scenario.expect.flatMap(patternWarnings),
      ...verdicts.flatMap((each) => each.warnings),
      ...imageWarnings(cluster, scenario),
      ...(cluster.kernel?.warnings ?? []),
    ],
    ...(notes.length > 0 && { notes }),
    ...excerptOf(output, firstFailureAt(ofOutput)),
    log: log.map(({ atMs, message }) => ({ at: toSeconds(atMs - originMs), message })),
    placements: placementsOf(cluster),
    ...(scenario.spare && { spared: sparedPods(cluster, scenario.spare) }),
    trace: cluster.world.hash(),
  };
}

export function setupWarnings(cluster: Cluster, { manifests, changes }: Scenario): string[] {
  const skipped = [...manifests, ...changes.flatMap((change) => change.manifests)]
    .filter(isSkipped)
    .map(({ object }) => `${object.kind} ${object.metadata.name} was left out: its server doesn't run in a simulation`);
  const unready = listApplications(cluster.state()).flatMap((workload) => {
    const { ready, desired } = countReplicas(cluster, workload);
    if (ready >= desired) return [];
    const name = displayName(workload.metadata);
    return `${name} had ${ready} of ${desired} replicas ready before any fault: ${missingReason(cluster, workload)}`;
  });
  const events = list<KubeEvent>(cluster.state(), resources.events);
  const claims = list<PersistentVolumeClaim>(cluster.state(), storage.claims)
    .filter(({ status }) => status?.phase === 'Pending')
    .flatMap(({ metadata }) => {
      const event = events.findLast(({ involvedObject }) => involvedObject.uid === metadata.uid);
      const why =
        event?.reason === 'ExternalProvisioning' && !cluster.spec.standIns
          ? "its provisioner doesn't run in a simulation, so add a PersistentVolume or use the class local"
          : event?.type === 'Warning' && event.message;
      return why ? `the claim ${displayName(metadata)} has no volume: ${why}` : [];
    });
  return [...skipped, ...unready, ...claims];
}

export const imageWarnings = (cluster: Cluster, { images, locate }: Scenario): string[] =>
  images.flatMap((rule, i) =>
    cluster.programs.wasUsed(rule) ? [] : `${locate(['images', i])}: "${rule.match}" matched no container's image`,
  );

function sparedPods(cluster: Cluster, targets: readonly string[]): string[] {
  const nodes = nodesNamedBy(cluster, targets);
  const named = targets.flatMap((target) => podsNamedBy(cluster, target));
  return list<Pod>(cluster.state(), resources.pods)
    .filter((pod) => isReplica(pod) && (named.includes(pod) || nodes.includes(pod.spec.nodeName ?? '')))
    .map(({ metadata }) => `${metadata.namespace}/${metadata.name}`);
}

function placementsOf(cluster: Cluster): Record<string, string> {
  const pods = list<Pod>(cluster.state(), resources.pods).filter(isReplica);
  return Object.fromEntries(
    pods.flatMap(({ metadata, spec: { nodeName } }) =>
      nodeName === undefined ? [] : [[`${metadata.namespace}/${metadata.name}`, nodeName]],
    ),
  );
}
