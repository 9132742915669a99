// The phases of a test template's run: set-up, a first command, drivers under faults, and a last check.

import { resources } from '../../../../cluster/objects/objects.ts';
import { networkOwnerAnnotation } from '../../../../cluster/objects/records/projects/test-template.ts';
import type { Pod } from '../../../../cluster/objects/types.ts';
import { createRandom, hash32, hashText } from '../../../../cluster/random.ts';
import { list } from '../../../../cluster/state/query.ts';
import { BadInput, BadInputAtSeed } from '../../../world/artefact.ts';
import { scenarioLimits } from '../../limits.ts';
import type { Scenario } from '../../file/load.ts';
import type { AnyCluster } from '../any-cluster.ts';
import { healFaults, waitUntil } from '../setup.ts';
import { findCommands, templatesFolder } from './commands.ts';
import type { TestCommand } from './commands.ts';
import { drive, ofKinds, oneIfAny } from './drivers.ts';
import { Executions } from './executions.ts';
import { replicaLabel, serviceLabel } from '../../file/template-replicas.ts';
import { containerOf, isRunning } from '../last-commands.ts';
import { sparedPods } from '../faults/strike.ts';
import type { ScenarioResult, TemplateService, Unready } from '../result.ts';
import type { Checks } from '../checks/checks.ts';

/** What a run does before and after its timeline. */
export interface Phases {
  /** Resolves once the faults may begin, to the applications that should be ready but aren't. */
  start(): Promise<Unready[]>;
  /** With `untilSettled`: whether the timeline may end, once its faults are over. */
  readonly isOver?: () => boolean;
  /** The uids of the pods that run the test. */
  readonly testers?: (() => readonly string[]) | undefined;
  /** False once the test has nothing more to do while faults strike. */
  readonly hasWorkload?: (() => boolean) | undefined;
  /** `heal` ends the faults. Resolves to parts of the result. */
  finish(heal: () => void): Promise<Ending>;
}

export type Ending = Pick<ScenarioResult, 'warnings' | 'services' | 'suite'> &
  Partial<Pick<ScenarioResult, 'symptoms'>>;

const { templateWaitMs: waitMs } = scenarioLimits;
const waited = `${waitMs / 60_000} minutes`;
/** The convention allows it: a client without a timeout waits for ever on a server that has lost its power. */
const stuckPhrase = 'is killed as stuck';
const podCreationMs = 1_000;
const signalAdvice = `Call the SDK's setup_complete, or run: echo '{"antithesis_setup":{"status":"complete"}}' >> "$ANTITHESIS_OUTPUT_DIR/sdk.jsonl"`;

/** Call it before the project starts. */
export function templatePhases(cluster: AnyCluster, scenario: Scenario, checks: Checks): Phases {
  let started: Started;
  let signallerUid: string | undefined;
  cluster.pods.events.on('sdk', ({ pod, message }) => {
    if (message.type === 'setup') signallerUid ??= pod.uid;
  });
  const { history } = checks;

  function giveUp(why: string): never {
    const failed = podsOf(cluster).filter(history.exitCodeOf);
    const exits = failed.map((pod) => `${containerOf(pod)} has exited with ${history.exitCodeOf(pod)}.`);
    throw new BadInputAtSeed([`seed ${cluster.spec.seed}: ${why}`, ...exits].join('\n'));
  }

  async function start(): Promise<Unready[]> {
    // The signal may come while other services have yet to get their pods.
    await cluster.sleep(podCreationMs);
    await waitUntil(cluster, () => signallerUid !== undefined && podsOf(cluster).every(history.hasStarted), waitMs);
    const late = podsOf(cluster).find((pod) => !history.hasStarted(pod));
    if (late !== undefined) giveUp(`${containerOf(late)} had not started after ${waited}`);
    if (signallerUid === undefined)
      giveUp(`no container signalled within ${waited} that set-up is complete. ${signalAdvice}`);
    await checks.awaitPrograms();
    started = await startTemplate(cluster, scenario, checks, signallerUid);
    return [];
  }
  return {
    start,
    testers: () => started.testers,
    hasWorkload: () => started.hasWorkload(),
    finish: (heal) => started.finish(heal),
  };
}

interface Started extends Pick<Phases, 'finish'> {
  readonly testers: readonly string[];
  hasWorkload(): boolean;
}

async function startTemplate(
  cluster: AnyCluster,
  scenario: Scenario,
  checks: Checks,
  signallerUid: string,
): Promise<Started> {
  const random = createRandom(hash32(cluster.spec.seed, hashText('test template')));
  const warnings = new Set<string>();
  const all = await findCommands(cluster, podsOf(cluster), warnings);
  const pods = podsOf(cluster).filter((pod) => pod.spec.restartPolicy === 'Always' || isRunning(cluster, pod));
  for (const pod of pods.filter((each) => !isRunning(cluster, each)))
    cluster.notes.add(`${containerOf(pod)} had exited by the end of set-up, so it ran no test commands`);
  if (all.length === 0)
    warnings.add(
      `no running container has commands under ${templatesFolder}, so each run ends after ${scenario.durationMs / 1000} s, ` +
        'even if its workload is not done; a scenario can set "duration"',
    );
  const allowed = allowedCommands(all, scenario);
  const template = oneIfAny([...new Set(allowed.map((command) => command.template))], random);
  const commands = allowed.filter((command) => command.template === template);
  const first = oneIfAny(ofKinds(commands, 'first'), random);
  const last = oneIfAny(ofKinds(commands, 'eventually', 'finally'), random);
  const executions = new Executions(cluster, allowed, checks.record);
  let isOver = false;

  async function runAlone(command: TestCommand): Promise<boolean> {
    const outcome = await Promise.race([executions.run(command), cluster.sleep(waitMs)]);
    if (outcome === undefined) executions.fail(command, `it had not ended after ${waited}`);
    executions.killAll();
    return outcome === true;
  }

  const isPrepared = first === undefined || (await runAlone(first));
  // Few entrypoints sync their configuration, and a run is too short for Linux to write it back before a power cut.
  cluster.kernel?.syncDisks();
  const driving = {
    run: (command: TestCommand) => executions.run(command),
    sleep: cluster.sleep,
    isOver: () => isOver,
  };
  let isDriving = isPrepared;
  if (isPrepared) cluster.loop.spawn(drive(commands, random, driving).then(() => (isDriving = false)));
  // Without commands, the container that signals is the one that drives the test.
  const testers = all.length > 0 ? all.map(({ pod }) => pod.metadata.uid) : [signallerUid];
  const hasDrivers = commands.some(({ kind }) => kind.endsWith('_driver') || kind === 'anytime');
  cluster.events.once('halt', () => void (isOver = true));

  async function finish(heal: () => void): Promise<Ending> {
    isOver = true;
    if (last?.kind === 'eventually') executions.killAll();
    await healFaults(cluster, heal);
    await waitUntil(cluster, () => executions.running.length === 0, waitMs);
    const stuck = executions.running;
    for (const { name } of stuck) {
      cluster.notes.add(
        `${name} still ran ${waited} after the faults, so it was killed; ` +
          `to make that a finding, expect {neverPrints: ${stuckPhrase}} in a scenario`,
      );
    }
    executions.killAll(stuckPhrase);
    await checks.awaitRecovery(heal);
    if (isPrepared && last !== undefined) await runAlone(last);
    const services = templateServices(cluster, scenario, checks, pods, testers);
    // Symptoms tell how a cluster keeps applications available, which such a project doesn't ask for.
    return { services, warnings: [...warnings], symptoms: [] };
  }

  return { finish, testers, hasWorkload: () => isDriving || !hasDrivers };
}

/** What a search may strike: those of the pods that have not done their work. `testers` has uids. */
export function templateServices(
  cluster: AnyCluster,
  scenario: Scenario,
  checks: Checks,
  pods: readonly Pod[],
  testers: readonly string[],
): TemplateService[] {
  const lasting = pods.filter(
    (pod) => checks.history.exitCodeOf(pod) !== 0 || isRunning(cluster, pod) || testers.includes(pod.metadata.uid),
  );
  const services = servicesOf(lasting, testers, sparedPods(cluster, scenario.spare ?? []));
  for (const [node, sharers] of Map.groupBy(services, (service) => service.node)) {
    if (sharers.some(({ isTester }) => isTester) && !sharers.every(({ isTester }) => isTester))
      cluster.notes.add(
        `node ${node} gets no power cuts: its services share a writable mount or a network with the tests`,
      );
  }
  if (services.some(({ isNetworkGuest }) => isNetworkGuest))
    cluster.notes.add('no network fault comes between the suite and the service whose network it shares');
  return services;
}

function servicesOf(pods: readonly Pod[], testerUids: readonly string[], spared: readonly string[]): TemplateService[] {
  return pods.map((pod) => {
    const { uid, namespace, name, annotations } = pod.metadata;
    return {
      target: serviceTargetOf(pod),
      node: pod.spec.nodeName ?? '',
      isTester: testerUids.includes(uid),
      isSpared: spared.includes(`${namespace}/${name}`),
      ...(annotations?.[networkOwnerAnnotation] !== undefined && { isNetworkGuest: true }),
    };
  });
}

/** A fault's target for a pod's service. Unlike its name, a pod's labels stay the same when the project changes. */
export function serviceTargetOf({ metadata: { namespace, labels = {} } }: Pod): string {
  const terms = [serviceLabel, replicaLabel].flatMap((key) => (key in labels ? `${key}=${labels[key]}` : []));
  return `pod ${namespace}/${terms.join()}`;
}

function allowedCommands(all: readonly TestCommand[], { testTemplate, locate }: Scenario): readonly TestCommand[] {
  if (testTemplate === true) return all;
  const named = all.filter(({ template }) => template === testTemplate);
  if (named.length > 0) return named;
  const known = [...new Set(all.map(({ template }) => template))].join(', ') || 'none';
  throw new BadInput(
    `${locate(['testTemplate'])}: there is no template "${testTemplate}"; ${templatesFolder} has ${known}`,
  );
}

export const podsOf = (cluster: AnyCluster): Pod[] =>
  list<Pod>(cluster.state(), resources.pods).filter(({ metadata }) => metadata.labels?.[serviceLabel] !== undefined);
