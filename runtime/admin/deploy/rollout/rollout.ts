// Applies a plan in the order of `depends_on`, and follows each service until it is ready or has failed.

import { at, textAt } from '../../../../cluster/objects/fields.ts';
import { replicatedClassName } from '../../../../cluster/objects/kinds/replicated-class.ts';
import { compareQuantities } from '../../../../cluster/objects/quantity.ts';
import type { Job } from '../../../../cluster/objects/kinds/job.ts';
import type { Deployment, KubeObject, Pod, ReplicaSet } from '../../../../cluster/objects/types.ts';
import type { Client } from '../../../../sdk/client.ts';
import { allEnded } from '../../../client/at-once.ts';
import { computer } from '../../../client/computer.ts';
import { pullBeforeStopping } from './pull-first.ts';
import { isPublic } from './entrances.ts';
import { writeExport } from '../live/exports.ts';
import { claimsIn, isStillRunning, writtenBy } from '../situation.ts';
import type { Changes } from '../changes/changes.ts';
import { findIn, isOurs, kinds, podKind, replicaSetKind, withRestart, write } from '../live/installed.ts';
import type { Manifest } from '../translate/context.ts';
import { claimsNamedBy } from '../translate/deployed.ts';
import { runsOnGpu } from '../translate/gpus.ts';
import type { Seed } from '../translate/seed.ts';
import type { Plan } from '../translate/translate.ts';
import type { Unit } from '../translate/workload.ts';
import { isReadyForTurn } from '../../../../cluster/objects/records/applications/lone-workers.ts';
import { jobVerdict, patienceMs, rolloutVerdict, withOldPods, terminationOf } from '../live/verdict.ts';
import type { Expectation, Verdict } from '../live/verdict.ts';
import { mayRun, podsOf, startWorkload, stoppedReplicasOf, stopWorkload } from '../live/stop.ts';
import { isDaemonSet } from '../../../../cluster/objects/records/projects/servers.ts';
import { untilChanged } from '../live/watching.ts';

export interface RolloutOptions extends Pick<Changes, 'stopFirst' | 'growing'> {
  /** The namespace's objects before the first write. */
  readonly installed: readonly KubeObject[];
  readonly pods: readonly Pod[];
  /** The plan's objects that need no write. */
  readonly unchanged: readonly Manifest[];
  /** The names of the Deployments whose pods are replaced even if nothing has changed. */
  readonly forced: readonly string[];
  /** For each service. */
  readonly timeoutMs: number;
  step(text: string): void;
  done(text: string): void;
  warn(text: string): void;
  /** Called after each service's objects have been written. */
  onWritten?(): void;
  /** Gets the project's pods after each poll. */
  onPods?(pods: readonly Pod[]): Promise<void>;
}

export interface Failure {
  readonly service: string;
  readonly verdict: Verdict;
  /** The services that were left as they were. */
  readonly skipped: readonly string[];
  /** The workloads that were stopped for it, and haven't started again. */
  readonly stopped: readonly string[];
  /** The time ran out while the service ran unready, and its health check, if any, had not given up. */
  readonly isStalled?: boolean;
}

interface Task {
  readonly unit: Unit;
  phase: 'pending' | 'seeding' | 'rolling' | 'done';
  needsSeed: boolean;
  seedFailures: number;
  verdict: Verdict;
  phaseSinceMs: number;
  /** Since when the verdict has had this state, for this pod. */
  stateSinceMs: number;
}

/** The longest pauses between checks, which a change cuts short. After `earlyMs`, most services are ready. */
const earlyPollMs = 200;
const earlyMs = 15_000;
const latePollMs = 500;
/** The copy of an image's files is safe to repeat, and may fail for a passing reason, such as a lost node. */
export const seedAttemptsMax = 3;

/** A database syncs hundreds of times while it fills a new volume, and each sync waits for copies that may be far away. */
const initializeSeconds = 300;

/** Resolves to null if every service is ready. */
export async function rollOut(client: Client, plan: Plan, options: RolloutOptions): Promise<Failure | null> {
  const starting: Verdict = { state: 'waiting', text: 'starting' };
  const tasks = plan.units.map((unit): Task => ({
    unit: withTimeToInitialize(unit, plan, options.installed),
    phase: 'pending',
    needsSeed: needsSeed(unit, options.installed),
    seedFailures: 0,
    verdict: starting,
    phaseSinceMs: 0,
    stateSinceMs: 0,
  }));
  const inPhase = (...phases: Task['phase'][]): Task[] => tasks.filter(({ phase }) => phases.includes(phase));

  const taskOf = (workload: KubeObject): Task | undefined =>
    tasks.find(({ unit }) => findIn([unit.workload], workload));
  const obstaclesOf = ({ unit }: Task): readonly KubeObject[] =>
    options.stopFirst.get(unit.workload.metadata.name) ?? [];
  const stopped = new Set<string>();

  const needsWrite = (object: Manifest): boolean => findIn(options.unchanged, object) === undefined;

  function dependenciesOf(task: Task): Task[] {
    const found = new Set([task]);
    for (const { unit } of found)
      for (const other of tasks) if (unit.after.some(({ name }) => name === other.unit.name)) found.add(other);
    return [...found].slice(1);
  }

  function finish(task: Task, { text }: Verdict): void {
    task.phase = 'done';
    options.done(`${task.unit.workload.metadata.name}: ${text}`);
  }

  async function enter(task: Task): Promise<void> {
    const { secrets, network, workload, seed } = task.unit;
    if (task.needsSeed && seed) await runJob(seed.job);
    else {
      for (const other of obstaclesOf(task).filter((each) => taskOf(each)?.phase !== 'done')) {
        options.step(`${other.metadata.name}: stopping`);
        await stopWorkload(client, other, options.timeoutMs);
        stopped.add(other.metadata.name);
      }
      await allEnded(secrets.filter(needsWrite).map((secret) => write(client, secret)));
      for (const object of network.filter(needsWrite)) await write(client, object);
      // Left until the end, an outdated policy would keep the service's new clients from becoming ready.
      const policy = outdatedPolicyOf(task.unit, options.installed);
      if (policy !== undefined) await client.delete(policy);
      if (workload.kind !== 'Job') await runDeployment(workload);
      else if (needsWrite(workload)) await runJob(workload);
      stopped.delete(workload.metadata.name);
      options.onWritten?.();
    }
    const phase = task.needsSeed ? 'seeding' : 'rolling';
    Object.assign(task, {
      phase,
      verdict: starting,
      phaseSinceMs: computer().nowMs(),
      stateSinceMs: computer().nowMs(),
    });
  }

  async function runJob(job: Manifest): Promise<void> {
    if (isStillRunning(job, await client.get<KubeObject>(job))) return;
    await stopWorkload(client, job, options.timeoutMs);
    await write(client, job);
  }

  /** As `docker compose up` does, this also starts a service that was stopped or has finished. */
  async function runDeployment(deployment: Manifest): Promise<void> {
    const written = await write(
      client,
      options.forced.includes(deployment.metadata.name) ? withRestart(deployment) : deployment,
    );
    await startWorkload(client, written as Deployment, at(deployment, 'spec.replicas') === 0);
  }

  /** A new service may need its dependents before it can become healthy, which `service_started` allows. */
  function hasStarted(other: Task): boolean {
    const { state } = other.verdict;
    if (findIn(options.installed, other.unit.workload) !== undefined && state !== 'retrying') return false;
    return state === 'retrying' || (state === 'unready' && computer().nowMs() - other.stateSinceMs > patienceMs / 4);
  }

  /** A program may hold more of a card's memory while it loads, and takes what a stopped neighbour has freed. */
  function awaitsGpuTurn(task: Task): boolean {
    const isUpdate = ({ unit }: Task): boolean => findIn(options.installed, unit.workload) !== undefined;
    const busy = inPhase('rolling').filter((other) => runsOnGpu(other.unit.workload) && !hasStarted(other));
    return runsOnGpu(task.unit.workload) && busy.some((other) => isUpdate(task) || isUpdate(other));
  }

  const isNew = ({ unit }: Task): boolean => findIn(options.installed, unit.workload) === undefined;
  const isNewAndReady = (task: Task): boolean =>
    task.phase === 'rolling' && task.verdict.isReady === true && isNew(task);

  /** Whether it makes no difference if the task is entered before or after any other. */
  const isIndependent = (task: Task): boolean =>
    obstaclesOf(task).length === 0 &&
    !runsOnGpu(task.unit.workload) &&
    tasks.every(
      (other) =>
        other === task || (other.unit.name !== task.unit.name && !findIn(obstaclesOf(other), task.unit.workload)),
    );

  function mayStart(task: Task): boolean {
    if (awaitsGpuTurn(task)) return false;
    const { name, after } = task.unit;
    // Replicas that are workloads of their own are updated one at a time.
    const isSiblingBusy = inPhase('rolling').some(
      ({ unit }) =>
        unit.name === name && unit.workload.kind === 'Deployment' && findIn(options.installed, unit.workload),
    );
    if (isSiblingBusy || obstaclesOf(task).some((each) => taskOf(each)?.phase === 'rolling')) return false;
    // Only a Job waits for its dependencies' old pods to stop. Those pods get no new connections, but may still write,
    // which could conflict with a migration that the Job runs.
    const isJob = task.unit.workload.kind === 'Job';
    if (isJob && dependenciesOf(task).some(isStopping)) return false;
    // A new service may start while a new dependency still has to stay ready. A Job may have only one try, and any
    // other service would replace or stop pods that work.
    const risksNothing = !isJob && isNew(task) && obstaclesOf(task).length === 0;
    const isUp = (other: Task): boolean =>
      other.phase === 'done' || isStopping(other) || (risksNothing && isNewAndReady(other));
    return after.every(({ name: needed, needsHealth }) =>
      tasks
        .filter((other) => other.unit.name === needed)
        .every((other) => isUp(other) || (!needsHealth && hasStarted(other))),
    );
  }

  /** A service isn't done until the volumes that it has mounted have their new size. */
  async function withGrowth(verdict: Verdict, { workload }: Unit): Promise<Verdict> {
    if (verdict.state !== 'done' && verdict.state !== 'stopping') return verdict;
    for (const claim of options.growing.filter(({ metadata }) => claimsNamedBy(workload).includes(metadata.name))) {
      const size = textAt(claim, 'spec.resources.requests.storage');
      if ((compareQuantities(textAt(await client.get(claim), 'status.capacity.storage'), size) ?? -1) < 0)
        return { state: 'waiting', text: `the volume ${claim.metadata.name} has not grown to ${size} yet` };
    }
    return verdict;
  }

  /** A service that has started on its empty volume never gets the image's files, so a failed copy fails the service. */
  async function followSeed(task: Task, { job, needsShell }: Seed): Promise<void> {
    const { verdict } = task,
      key = `services.${task.unit.name}.volumes`;
    if (verdict.state === 'done') task.needsSeed = false;
    else if (verdict.state !== 'failed') return;
    else if (needsShell && lacksPrograms(verdict)) {
      options.warn(
        `${key}: the image's files were not copied into new volumes, which takes sh and cp: ${verdict.text}`,
      );
      task.needsSeed = false;
    } else if (++task.seedFailures < seedAttemptsMax)
      options.warn(`${key}: copying the image's files failed, and is tried again: ${verdict.text}`);
    else {
      const text = `the image's files could not be copied into its new volumes: ${verdict.text}`;
      task.verdict = { state: 'failed', text: `${text}\nTo start without them, set volume.nocopy on the mount.` };
      return;
    }
    await client.delete(job);
    task.phase = 'pending';
    if (mayStart(task)) await enter(task);
  }

  async function advance(): Promise<Task | undefined> {
    await allEnded(inPhase('pending').filter(mayStart).filter(isIndependent).map(enter));
    for (const task of inPhase('pending')) if (mayStart(task)) await enter(task);
    const judge = await observe(client, plan, options);
    for (const task of inPhase('seeding', 'rolling')) {
      const { seed, workload } = task.unit;
      const seeding = task.phase === 'seeding' ? seed?.job : undefined;
      const verdict = seeding
        ? judge(seeding, {})
        : await withGrowth(judge(workload, expectationOf(task.unit, options)), task.unit);
      if (verdict.state !== task.verdict.state || verdict.pod?.metadata.uid !== task.verdict.pod?.metadata.uid)
        task.stateSinceMs = computer().nowMs();
      task.verdict = verdict;
      if (waitsForLastJob(task)) task.phaseSinceMs = computer().nowMs();
      if (seed && seeding) await followSeed(task, seed);
      else if (verdict.state === 'done' || hasWaitedForOldPod(task, options.timeoutMs)) finish(task, verdict);
    }
    return inPhase('seeding', 'rolling').find((task) => hasFailed(task, options.timeoutMs));
  }

  for (const claim of plan.claims) {
    await writeExport(client, plan, claim, options.warn);
    if (needsWrite(claim)) await write(client, claim);
  }
  // Mark unchanged, ready services as done at once. A service whose dependency is being updated is instead checked
  // after that update.
  const settled = new Map(tasks.map((task) => [task, settledVerdict(task, options)]));
  for (const [task, verdict] of settled)
    if (verdict !== null && dependenciesOf(task).every((other) => settled.get(other) !== null)) finish(task, verdict);
  if (inPhase('pending').length === 0) return null;
  await pullBeforeStopping(client, plan, options);

  function pollMs(): number {
    if (inPhase('pending').some(mayStart)) return 0;
    return tasks.some(({ phaseSinceMs }) => computer().nowMs() - phaseSinceMs < earlyMs) ? earlyPollMs : latePollMs;
  }
  const workloadKinds = new Map(plan.units.map(({ workload: { apiVersion, kind } }) => [kind, { apiVersion, kind }]));
  const watched = [...workloadKinds.values(), podKind].map((kind) => ({ ...kind, namespace: plan.namespace }));
  return untilChanged<Failure | null>(client, watched, { pollMs }, async () => {
    const failed = await advance();
    if (failed !== undefined)
      return {
        service: failed.unit.workload.metadata.name,
        verdict: failed.verdict,
        skipped: inPhase('pending').map(({ unit }) => unit.workload.metadata.name),
        stopped: [...stopped],
        isStalled: !hasFailed(failed, Infinity) && failed.verdict.state === 'unready',
      };
    if (inPhase('done').length === tasks.length) return null;
    const lines = inPhase('seeding', 'rolling').map(
      ({ unit, phase, verdict }) =>
        `${unit.workload.metadata.name}: ${phase === 'seeding' ? 'preparing volumes, ' : ''}${verdict.text}`,
    );
    if (lines.length > 0) options.step(lines.join('; '));
    return undefined;
  });
}

/** Whether the task's new pods are available, and it is only waiting for the old pods to terminate. */
const isStopping = ({ phase, verdict }: Task): boolean => phase === 'rolling' && verdict.state === 'stopping';

/**
 * Returns the rollout result of a service that is unchanged and already known to be ready, or null for any other
 * service.
 */
function settledVerdict(
  task: Task,
  { installed, pods, unchanged, forced, stopFirst, growing }: RolloutOptions,
): Verdict | null {
  const { workload, secrets, network } = task.unit;
  const { name } = workload.metadata;
  if (![workload, ...secrets, ...network].every((object) => findIn(unchanged, object))) return null;
  if (task.needsSeed || forced.includes(name) || stopFirst.get(name)?.length) return null;
  if (outdatedPolicyOf(task.unit, installed) !== undefined) return null;
  if (growing.some(({ metadata }) => claimsNamedBy(workload).includes(metadata.name))) return null;
  if (workload.kind === 'Job') return { state: 'done', text: 'completed earlier' };
  const live = findIn(installed, workload) as Deployment;
  if (stoppedReplicasOf(live) !== undefined || !podsOf(live, pods).every(mayRun)) return null;
  const verdict = withOldPods(rolloutVerdict(live, [], pods), live, pods);
  return verdict.state === 'done' ? verdict : null;
}

function outdatedPolicyOf({ workload, network }: Unit, installed: readonly KubeObject[]): KubeObject | undefined {
  const policy = findIn(installed, { ...kinds.policy, metadata: { name: workload.metadata.name } });
  return policy !== undefined && isOurs(policy) && !findIn(network, policy) ? policy : undefined;
}

function withTimeToInitialize(unit: Unit, { claims }: Plan, installed: readonly KubeObject[]): Unit {
  const fillsOne = claims.some(
    (claim) =>
      writtenBy(unit.workload).includes(claim.metadata.name) &&
      textAt(claim, 'spec.storageClassName') === replicatedClassName &&
      !findIn(installed, claim),
  );
  return fillsOne && unit.unhealthyAfterSeconds !== undefined
    ? { ...unit, unhealthyAfterSeconds: unit.unhealthyAfterSeconds + initializeSeconds }
    : unit;
}

/** Whether the pod failed for lack of a program: exit code 127, or the engine's message if the shell is missing. */
function lacksPrograms({ pod }: Verdict): boolean {
  const end = pod && terminationOf(pod);
  return end?.exitCode === 127 || /not found|no such file/i.test(end?.message ?? '');
}

/** A pod on a lost node never reports its end. That is said, but doesn't fail a service that is ready. */
function hasWaitedForOldPod({ verdict: { state, pod }, stateSinceMs }: Task, timeoutMs: number): boolean {
  const graceMs = (pod?.spec.terminationGracePeriodSeconds ?? 0) * 1000;
  return state === 'stopping' && computer().nowMs() - stateSinceMs > Math.min(timeoutMs, graceMs + patienceMs / 2);
}

/** A lone worker may use all of its grace period to finish a job, which doesn't count against its successor's time. */
function waitsForLastJob({ verdict: { pod }, stateSinceMs }: Task): boolean {
  if (pod === undefined || !isReadyForTurn(pod)) return false;
  return computer().nowMs() - stateSinceMs < (pod.spec.terminationGracePeriodSeconds ?? 0) * 1000;
}

function hasFailed({ unit, verdict: { state }, phaseSinceMs, stateSinceMs }: Task, timeoutMs: number): boolean {
  const lastedMs = computer().nowMs() - stateSinceMs;
  if (state === 'stopping') return false;
  if (state === 'failed' || computer().nowMs() - phaseSinceMs > timeoutMs) return true;
  if (state === 'unready') return lastedMs > Math.max(patienceMs, (unit.unhealthyAfterSeconds ?? Infinity) * 1000);
  return state === 'stuck' && lastedMs > patienceMs;
}

const expectationOf = (unit: Unit, { installed, pods }: RolloutOptions): Expectation => ({
  restarts: unit.expectsRestarts,
  serves: isPublic(unit),
  before: findIn(installed, unit.workload),
  podsBefore: pods,
});

/** Whether a claim must be filled from the image, which happens only before a service mounts it for the first time. */
export function needsSeed({ seed, workload }: Unit, installed: readonly KubeObject[]): boolean {
  const mounted = claimsIn(findIn(installed, workload)).map(({ claim }) => claim);
  const isKnown = (name: string): boolean =>
    mounted.includes(name) && findIn(installed, { ...kinds.claim, metadata: { name } }) !== undefined;
  return seed !== undefined && !seed.claims.every(isKnown);
}

async function observe(
  client: Client,
  { namespace, units }: Plan,
  { onPods }: RolloutOptions,
): Promise<(workload: Manifest, expected: Expectation) => Verdict> {
  // Owners first, so that what they own is at least as new.
  const hasGlobal = units.some(({ workload }) => isDaemonSet(workload));
  const [deployments, daemonSets, jobs] = await Promise.all([
    client.list<Deployment>(kinds.deployment, { namespace }),
    hasGlobal ? client.list<Deployment>(kinds.daemonSet, { namespace }) : { items: [] },
    client.list<Job>(kinds.job, { namespace }),
  ]);
  const [sets, pods] = await Promise.all([
    client.list<ReplicaSet>(replicaSetKind, { namespace }),
    client.list<Pod>(podKind, { namespace }),
  ]);
  await onPods?.(pods.items);
  return (workload, expected) => {
    const deployment = findIn([...deployments.items, ...daemonSets.items], workload),
      job = findIn(jobs.items, workload);
    if (deployment !== undefined)
      return withOldPods(rolloutVerdict(deployment, sets.items, pods.items, expected), deployment, pods.items);
    return job === undefined
      ? { state: 'failed', text: `its ${workload.kind} was deleted meanwhile` }
      : jobVerdict(job, pods.items);
  };
}
