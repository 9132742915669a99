// The phases of a run whose test is one service. The suite starts with the project, and the faults begin with it.
// Ordinary suites don't expect outages, so by default it only has to pass when it runs again after the faults.

import { controllerOf, resources } from '../../../../cluster/objects/objects.ts';
import { list } from '../../../../cluster/state/query.ts';
import { BadInputAtSeed } from '../../../world/artefact.ts';
import { scenarioLimits } from '../../limits.ts';
import type { Scenario } from '../../file/load.ts';
import type { Manifest } from '../../file/manifests.ts';
import type { Suite } from '../../file/suite.ts';
import type { AnyCluster } from '../any-cluster.ts';
import { missingReason } from '../applications.ts';
import type { Workload } from '../applications.ts';
import { writeManifest } from '../manifests/apply.ts';
import type { Checks } from '../checks/checks.ts';
import type { Life } from '../checks/history.ts';
import { toSeconds } from '../result.ts';
import type { SuiteResult } from '../result.ts';
import { healFaults, waitUntil } from '../setup.ts';
import { sourceOf } from './executions.ts';
import { podsOf, templateServices } from './phases.ts';
import type { Phases } from './phases.ts';

/** One run of the suite's container. */
interface Attempt {
  readonly life: Life;
  endMs?: number;
}

const { templateWaitMs: waitMs } = scenarioLimits;

/** Call it before the project starts. */
export function suitePhases(cluster: AnyCluster, scenario: Scenario, suite: Suite, checks: Checks): Phases {
  const { history } = checks;
  const { service, mustPass } = suite;
  /** By the name of their Jobs. */
  const attempts = new Map<string, Attempt>();
  let onStart = (): void => {};
  let first: Attempt;

  history.events.on('start', (life) => {
    const { pod, container } = life.program;
    if (container !== service) return;
    attempts.set(controllerOf(pod)?.name ?? '', { life });
    onStart();
    cluster.loop.wake();
  });
  cluster.events.on('activity', (activity) => {
    if (activity.kind !== 'exit') return;
    const attempt = attempts.values().find(({ life }) => life.program === activity.program);
    if (attempt === undefined) return;
    attempt.endMs = cluster.nowMs();
    say(attempt, `exits with ${activity.code}`);
  });

  function say({ life }: Attempt, what: string): void {
    cluster.pods.print(sourceOf(life.program), `[${service} ${what}]`);
  }

  /** It doesn't poll, because a short suite would be over before the first fault. */
  async function startOf(job: string): Promise<Attempt> {
    if (!attempts.has(job))
      await Promise.race([new Promise<void>((resolve) => (onStart = resolve)), cluster.sleep(waitMs)]);
    const attempt = attempts.get(job);
    if (attempt !== undefined) return attempt;
    const live = list<Workload>(cluster.state(), resources.jobs).find(({ metadata }) => metadata.name === job);
    const why = live === undefined ? 'it was deleted' : missingReason(cluster, live);
    throw new BadInputAtSeed(
      `seed ${cluster.spec.seed}: ${service} had not started after ${waitMs / 60_000} minutes: ${why}`,
    );
  }

  async function runAgain(): Promise<Attempt> {
    const { object, locate } = scenario.manifests.find(
      (each) => each.object.kind === 'Job' && each.object.metadata.name === suite.job,
    ) as Manifest;
    const name = `${suite.job.slice(0, 50)}-again`;
    await writeManifest(cluster, { object: { ...object, metadata: { ...object.metadata, name } }, locate }, 'apply');
    const attempt = await startOf(name);
    await waitUntil(cluster, () => attempt.life.isOver, scenario.durationMs);
    return attempt;
  }

  function stop(attempt: Attempt): void {
    if (attempt.life.isOver) return;
    const { pod } = attempt.life.program;
    const node = pod.spec.nodeName ?? '';
    say(attempt, 'is killed as stuck');
    for (const { id } of cluster.hosts.containers(node).filter((each) => each.pod.uid === pod.metadata.uid))
      cluster.hosts.killContainer(node, id);
  }

  /** Returns whether it has passed. */
  function judge({ life }: Attempt, property: string, when: string): boolean {
    const hasPassed = life.exitCode === 0;
    const limit = `it had not ended after ${scenario.durationMs / 1000} s, which is the scenario's "duration"`;
    const ending = life.exitCode === undefined ? 'it was killed' : `exit code ${life.exitCode}`;
    if (checks.record.isWaived('tests', checks.record.subjectOf(life.program.pod))) return true;
    cluster.pods.report(sourceOf(life.program), {
      type: 'assertion',
      isBuiltIn: true,
      kind: 'always',
      name: `${service} ${property}`,
      outcome: hasPassed ? 'true' : 'false',
      details: `${life.isOver ? ending : limit}, ${when}`,
    });
    return hasPassed;
  }

  const hasFaults = (): boolean => history.firstFaultMs < Infinity;
  const metFaults = (): boolean => history.firstFaultMs < (first.endMs ?? Infinity);
  const isFirstJudged = (): boolean => !metFaults() || mustPass !== 'after-faults';

  /** Resolves to what went wrong that no fault can have caused. */
  async function judgeAll(heal: () => void): Promise<SuiteResult['fails']> {
    const hasPassed =
      !isFirstJudged() ||
      (metFaults()
        ? judge(first, 'exits with 0 under faults', 'under faults')
        : judge(first, 'exits with 0', 'without any fault'));
    if (hasFaults() && !metFaults()) cluster.notes.add(`${service} had ended before the first fault began`);
    stop(first);
    await healFaults(cluster, heal);
    await checks.awaitRecovery(heal);
    if (!hasPassed) return metFaults() ? undefined : 'without faults';
    if (mustPass === 'under-faults' || (mustPass === 'after-faults' && !hasFaults())) return undefined;
    const second = await runAgain();
    if (hasFaults()) judge(second, 'exits with 0', 'after the faults had healed');
    else if (!judge(second, 'can run twice', 'when it ran again without any fault')) return 'the second time';
    return undefined;
  }

  return {
    async start() {
      first = await startOf(suite.job);
      // Few entrypoints sync their configuration, and a run is too short for Linux to write it back before a power cut.
      cluster.kernel?.syncDisks();
      return [];
    },
    testers: () => [first.life.program.pod.metadata.uid],
    hasWorkload: () => !first.life.isOver,
    // A client without a timeout waits for ever on a server that has lost its power.
    isOver: () => first.life.isOver || (!isFirstJudged() && cluster.nowMs() > history.lastFaultMs + waitMs),
    async finish(heal) {
      const seconds = toSeconds((first.endMs ?? cluster.nowMs()) - first.life.startMs);
      const tester = first.life.program.pod;
      const others = podsOf(cluster).filter(
        ({ metadata, spec }) => spec.restartPolicy === 'Always' && metadata.uid !== tester.metadata.uid,
      );
      const fails = await judgeAll(heal);
      const services = templateServices(cluster, scenario, checks, [...others, tester], [tester.metadata.uid]);
      return { services, suite: { service, seconds, ...(fails && { fails }) }, warnings: [], symptoms: [] };
    },
  };
}
