// Plays a scenario on a new cluster, simulated or real: starts the applications, plays the timeline, and judges the result.

import { storage } from '../../../cluster/objects/kinds/storage.ts';
import type { PersistentVolumeClaim } from '../../../cluster/objects/kinds/storage.ts';
import { resources } from '../../../cluster/objects/objects.ts';
import type { KubeEvent, Pod } from '../../../cluster/objects/types.ts';
import { list } from '../../../cluster/state/query.ts';
import { scenarioLimits } from '../limits.ts';
import type { OutputLine } from '../file/lines.ts';
import type { HostedController, Scenario } from '../file/load.ts';
import type { NamedOutputCheck } from '../file/output-check.ts';
import { templatePhases } from './template/phases.ts';
import type { Ending, Phases } from './template/phases.ts';
import { suitePhases } from './template/suite-phases.ts';
import type { AnyCluster } from './any-cluster.ts';
import { isReplica, unreadyApplications } from './applications.ts';
import { applyManifests, isSkipped } from './manifests/apply.ts';
import { recordAssertions } from './judging/assertions.ts';
import { startChecks } from './checks/checks.ts';
import type { Checks } from './checks/checks.ts';
import type { hostController } from './simulated/controllers.ts';
import { watchCheck, watchExpectation } from './judging/expectations.ts';
import type { Check, Judge } from './judging/expectations.ts';
import { runLastCommands } from './last-commands.ts';
import { judgeLines, observeSometimesPrints, patternWarnings, runOutputCheck } from './judging/line-checks.ts';
import type { RunOutput } from './judging/line-checks.ts';
import { startMeasuring } from './judging/measure.ts';
import { excerptOf, recordOutput } from './judging/output.ts';
import { release } from './steps/release.ts';
import { neverRests } from './simulated/rest.ts';
import type { Rest } from './simulated/rest.ts';
import { displayName, firstFailureAt, toSeconds } from './result.ts';
import type { AssertionResult, ScenarioResult } from './result.ts';
import { beginSetup, prepareNodes, settle } from './setup.ts';
import { sparedPods } from './faults/strike.ts';
import { traceCauses } from './symptoms/causes.ts';
import { recordExceptions } from './symptoms/exceptions.ts';
import { watchSymptoms } from './symptoms/watch.ts';
import { playTimeline } from './timeline.ts';
import type { ChaosSetting, FaultPlayer, Stage, WorkloadPlayer } from './stage.ts';
import type { startTraffic } from './traffic/measure.ts';
import { watchExpectations } from './violations.ts';

export interface Playing {
  readonly outputChecks: readonly NamedOutputCheck[];
  readonly always?: Readonly<Record<string, Check>>;
  readonly finally?: Readonly<Record<string, Check>>;
  /** Only the simulator has them. */
  readonly models?: Models;
  /** The applications have started, and the clock starts now. */
  onReady(): void;
  /** The measures have ended. `heal` ends the faults that are still in force. `struck` has faults' sources. */
  onPlayed?(heal: () => void, struck: ReadonlySet<string>): void;
  /** Resolves once all that the pods have printed has been reported. */
  endOutput(): Promise<void>;
  /** Gets the whole output at the end, of which the result may have only a part. */
  readonly onOutput?: ((lines: readonly OutputLine[]) => void) | undefined;
}

interface Models {
  hostController(controller: HostedController, log: (message: string) => void): ReturnType<typeof hostController>;
  watchRest(): Rest;
  /** Starts the use of memory, and the traffic if there is any. */
  startLoad(rest: Rest): ReturnType<typeof startTraffic> | undefined;
  /** Undefined without `chaos`. */
  createChaos(stage: Stage, setting: ChaosSetting): FaultPlayer | undefined;
  readonly workload: WorkloadPlayer | undefined;
}

const noWorkload: Omit<WorkloadPlayer, 'lastArrivalSentMs'> = {
  async tryOut() {},
  start() {},
  stop() {},
  async finish() {},
  verdicts: () => [],
};

const workloadOf = ({ models }: Playing): typeof noWorkload => models?.workload ?? noWorkload;

export async function play(
  cluster: AnyCluster,
  scenario: Scenario,
  options: Playing,
): Promise<Omit<ScenarioResult, 'trace'>> {
  const { models, outputChecks } = options;
  const workload = workloadOf(options);
  const causes = traceCauses(cluster);
  const reportExceptions = recordExceptions(cluster, causes);
  const record = recordOutput(cluster);
  const finishAssertions = recordAssertions(cluster);
  const checks = startChecks(cluster, scenario);
  const phases = phasesOf(cluster, scenario, checks);
  let originMs = Infinity;
  const live = watchExpectations(cluster, scenario, {
    output: record,
    record: checks.record,
    originMs: () => originMs,
  });
  let quietUntilMs = 0;
  cluster.pods.events.on('sdk', ({ message }) => {
    if (message.type === 'stop faults') quietUntilMs = Math.max(quietUntilMs, cluster.nowMs() + message.ms);
  });
  const endSetup = beginSetup(cluster);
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
  function addToLog(message: string): void {
    if (log.push({ atMs: cluster.nowMs(), message }) > scenarioLimits.logLinesMax) log.shift();
  }
  const controllers = scenario.controllers.flatMap((controller) => models?.hostController(controller, addToLog) ?? []);
  const unreadyAtFirst = await phases.start();
  await workload.tryOut();
  endSetup();
  const warnings = setupWarnings(cluster, scenario, unreadyAtFirst);

  options.onReady();
  originMs = cluster.nowMs();
  const rest = models?.watchRest() ?? neverRests;
  checks.begin(rest);
  const measured = startMeasuring(cluster, rest);
  const { explain, isDecided } = watchSymptoms(cluster, causes, reportExceptions, scenario.durationMs);
  const traffic = models?.startLoad(rest);
  // Steps and controllers may still create what the traffic names.
  if (scenario.changes.length + controllers.length === 0) traffic?.checkNames();
  workload.start();
  const timeline = await playTimeline(cluster, scenario, {
    isDecided: phases.isOver ?? isDecided,
    output: record,
    violated: live.violated,
    quietUntilMs,
    createChaos: (stage) =>
      models?.createChaos(stage, { ...phases, expectations: live, output: record, workload: models.workload }),
  });
  workload.stop();
  const { durationSeconds } = timeline;
  const remaining = remainingChecks(timeline.isCutShort, {
    scenario,
    judges,
    outputChecks,
    workload,
    finish: phases.finish,
  });
  traffic?.checkNames();
  const measures = { ...measured(), ...(traffic && { traffic: traffic.result(timeline.faults) }) };
  const verdicts = controllers.map((verdict) => verdict());
  const expectations = [
    ...remaining.judges.flatMap((judge) => judge(measures)),
    ...timeline.expectations,
    ...verdicts.flatMap(({ failures }) => failures),
  ];
  const explained = explain(measures, expectations);
  const placed = placedAtEnd(cluster, scenario);
  options.onPlayed?.(timeline.heal, timeline.struck);
  const playedLines = record.lines.length;
  const { warnings: lateWarnings, ...ofPhases } = await remaining.finish(timeline.heal);
  await remaining.workload.finish(timeline.heal);
  const last = await runLastCommands(cluster, remaining.scenario, timeline.heal, originMs);
  const ignoredLines = countIgnored(cluster, scenario, record.lines.length - playedLines);
  await options.endOutput();
  const output = record.finish(originMs);
  options.onOutput?.(output.lines);
  const judged = { ...output, lines: output.lines.toSpliced(playedLines, ignoredLines) };
  const asserted = finishAssertions(originMs);
  const { violations, ...checked } = checks.finish(originMs);
  const ofOutput = [
    ...asserted.violations,
    ...workload.verdicts(timeline.faults),
    ...remaining.scenario.expect.flatMap((each) => judgeLines(each, judged)),
    ...remaining.outputChecks.map((each) => runOutputCheck(each, judged, { faults: timeline.faults, durationSeconds })),
    ...last.expectations,
    ...violations,
  ];
  const unready = [...unreadyAtFirst, ...last.unready];
  const notes = [...notesOf(scenario), ...output.notes, ...cluster.notes];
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
    ...timeline.ofPrograms,
    ...explained,
    ...ofPhases,
    expectations: [...explained.expectations, ...ofOutput],
    ...allAssertions(scenario, asserted.assertions, judged),
    ...checked,
    controllers: verdicts.map(({ result }) => result),
    warnings: [
      ...(scenario.unread ?? []),
      ...warnings,
      ...timeline.warnings,
      ...lateWarnings,
      ...asserted.warnings,
      ...scenario.expect.flatMap(patternWarnings),
      ...verdicts.flatMap((each) => each.warnings),
      ...last.unready.map(({ warning }) => warning),
    ],
    ...(asserted.warnings.length > 0 && { programWarnings: asserted.warnings }),
    ...(timeline.misses.length > 0 && { misses: timeline.misses }),
    ...(unready.length > 0 && { unready }),
    ...(timeline.isUnsettled && { isUnsettled: true }),
    ...(notes.length > 0 && { notes }),
    ...excerptOf(output, firstFailureAt(ofOutput), timeline.faultsAt, scenario.suite),
    log: log.map(({ atMs, message }) => ({ at: toSeconds(atMs - originMs), message })),
    ...placed,
  };
}

interface LaterChecks extends Pick<Phases, 'finish'>, Pick<Playing, 'outputChecks'> {
  readonly scenario: Scenario;
  readonly judges: readonly Judge[];
  readonly workload: Pick<WorkloadPlayer, 'finish'>;
}

/** What needs the whole run can't be judged after an early end. */
function remainingChecks(isCutShort: boolean, all: LaterChecks): LaterChecks {
  if (!isCutShort) return all;
  const { scenario } = all;
  const expect = scenario.expect.map(({ prints: _prints, command: _command, ...others }) => others);
  const finish = async (): Promise<Ending> => ({ warnings: [], ...(scenario.testTemplate && { symptoms: [] }) });
  return { scenario: { ...scenario, expect }, judges: [], outputChecks: [], workload: noWorkload, finish };
}

/** If only the check of recovery has prolonged the run, its lines must not change what the scenario's expectations mean. */
function countIgnored({ kernel }: AnyCluster, { testTemplate, expect }: Scenario, laterLines: number): number {
  const hasLastCommands = testTemplate !== undefined || expect.some(({ command }) => command !== undefined);
  return kernel === undefined || hasLastCommands ? 0 : laterLines;
}

function allAssertions(
  { expect, locate }: Scenario,
  ofPrograms: readonly AssertionResult[],
  output: RunOutput,
): Pick<ScenarioResult, 'assertions'> {
  const ofLines = expect.flatMap((each, i) => observeSometimesPrints(each, output, () => locate(['expect', i])));
  const assertions = [...ofPrograms, ...ofLines];
  return assertions.length === 0 ? {} : { assertions };
}

function phasesOf(cluster: AnyCluster, scenario: Scenario, checks: Checks): Phases {
  if (scenario.suite !== undefined) return suitePhases(cluster, scenario, scenario.suite, checks);
  const isAsUnderDocker = scenario.testTemplate !== undefined;
  if (isAsUnderDocker && scenario.workload === undefined) return templatePhases(cluster, scenario, checks);
  return {
    async start() {
      if (!scenario.standIns || scenario.controllers.length > 0) await settle(cluster);
      // Others may have been waiting for them, as the later pods of a StatefulSet do.
      while (await checks.awaitPrograms()) await settle(cluster);
      return unreadyApplications(cluster, beforeFaults);
    },
    async finish(heal) {
      await checks.awaitRecovery(heal);
      return { warnings: [], ...(isAsUnderDocker && { symptoms: [] }) };
    },
  };
}

const notesOf = ({ notes = [], project }: Scenario): readonly string[] => [...notes, ...(project?.notes ?? [])];

const beforeFaults = 'before any fault';

export function setupWarnings(
  cluster: AnyCluster,
  { manifests, changes }: Scenario,
  unreadyAtFirst = unreadyApplications(cluster, beforeFaults),
): string[] {
  const skipped = [...manifests, ...changes.flatMap((change) => change.manifests)]
    .filter(isSkipped)
    .map(({ object }) => `${object.kind} ${object.metadata.name} was left out: its server doesn't run in a simulation`);
  const unready = unreadyAtFirst.map(({ warning }) => warning);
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

const placedAtEnd = (cluster: AnyCluster, { spare }: Scenario): Pick<ScenarioResult, 'placements' | 'spared'> => ({
  placements: placementsOf(cluster),
  ...(spare && { spared: sparedPods(cluster, spare) }),
});

function placementsOf(cluster: AnyCluster): Record<string, string> {
  const pods = list<Pod>(cluster.state(), resources.pods).filter(isReplica);
  return Object.fromEntries(
    pods.flatMap(({ metadata, spec: { nodeName } }) =>
      nodeName === undefined ? [] : [[`${metadata.namespace}/${metadata.name}`, nodeName]],
    ),
  );
}
