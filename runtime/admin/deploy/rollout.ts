// Applies a plan in the order of `depends_on`, and follows each service until it is ready or has failed.

import { setTimeout as sleep } from 'node:timers/promises';
import { at, listAt, textAt } from '../../../cluster/objects/fields.ts';
import type { Job } from '../../../cluster/objects/job.ts';
import type { Deployment, KubeObject, Pod, ReplicaSet } from '../../../cluster/objects/types.ts';
import { ApiError } from '../../../sdk/client.ts';
import type { Client } from '../../../sdk/client.ts';
import { findIn, kinds, replicaSetKind, write } from './installed.ts';
import type { Plan } from './translate/translate.ts';
import type { Unit } from './translate/workload.ts';
import { jobVerdict, rolloutVerdict } from './verdict.ts';
import type { Verdict } from './verdict.ts';
import { startWorkload, stopWorkload } from './stop.ts';

export interface RolloutOptions {
  /** The namespace's objects before the first write. */
  readonly installed: readonly KubeObject[];
  /** For each service. */
  readonly timeoutMs: number;
  step(text: string): void;
  done(text: string): void;
  warn(text: string): void;
}

export interface Failure {
  readonly service: string;
  readonly verdict: Verdict;
  /** The services that were left as they were. */
  readonly skipped: readonly string[];
}

interface Task {
  readonly unit: Unit;
  phase: 'pending' | 'seeding' | 'rolling' | 'done';
  verdict: Verdict;
  phaseSinceMs: number;
  /** Since when the verdict has had this state, for this pod. */
  stateSinceMs: number;
}

const pollMs = 500;
/** A pull is retried after 10 s and 30 s. No health check gets less time either. */
const patienceMs = 40_000;
/** Outlasts an election, or the loss of the peer that was asked. */
const outageMsMax = 60_000;

/** Resolves to null if every service is ready. */
export async function rollOut(client: Client, plan: Plan, options: RolloutOptions): Promise<Failure | null> {
  const { namespace } = plan;
  const starting: Verdict = { state: 'waiting', text: 'starting' };
  const tasks = plan.units.map((unit): Task => ({
    unit,
    phase: 'pending',
    verdict: starting,
    phaseSinceMs: 0,
    stateSinceMs: 0,
  }));
  const inPhase = (...phases: Task['phase'][]): Task[] => tasks.filter(({ phase }) => phases.includes(phase));

  async function enter(task: Task, phase: 'seeding' | 'rolling'): Promise<void> {
    const { secrets, network, workload, seed } = task.unit;
    if (workload.kind === 'Job') await stopWorkload(client, workload, options.timeoutMs);
    for (const object of phase === 'seeding' && seed ? [seed.job] : [...secrets, ...network, workload]) {
      const written = await write(client, object);
      // It may have been stopped for a service that took over its volume.
      if (object.kind === 'Deployment' && at(object, 'spec.replicas') !== 0)
        await startWorkload(client, written as Deployment);
    }
    Object.assign(task, { phase, verdict: starting, phaseSinceMs: performance.now(), stateSinceMs: performance.now() });
  }

  /** A new service may need its dependents before it can become healthy, which `service_started` allows. */
  const mayStart = ({ unit }: Task): boolean =>
    unit.after.every(({ name, needsHealth }) => {
      const other = tasks.find((each) => each.unit.name === name);
      if (other === undefined || other.phase === 'done') return true;
      const isNew = findIn(options.installed, other.unit.workload) === undefined;
      return (
        !needsHealth &&
        isNew &&
        other.verdict.state === 'unready' &&
        performance.now() - other.stateSinceMs > patienceMs / 4
      );
    });

  async function advance(): Promise<Task | undefined> {
    for (const task of inPhase('pending').filter(mayStart))
      await enter(task, needsSeed(task.unit, options.installed) ? 'seeding' : 'rolling');
    const judge = await observe(client, namespace);
    for (const task of inPhase('seeding', 'rolling')) {
      const { name, seed, workload } = task.unit;
      const seeding = task.phase === 'seeding' ? seed?.job : undefined;
      const verdict = judge(seeding ?? workload);
      if (verdict.state !== task.verdict.state || verdict.pod?.metadata.uid !== task.verdict.pod?.metadata.uid)
        task.stateSinceMs = performance.now();
      task.verdict = verdict;
      if (seeding !== undefined && (verdict.state === 'done' || verdict.state === 'failed')) {
        if (verdict.state === 'failed')
          options.warn(
            `services.${name}.volumes: the image's files were not copied into new volumes, which takes sh and cp: ${verdict.text}`,
          );
        await client.delete(seeding);
        await enter(task, 'rolling');
      } else if (verdict.state === 'done') {
        task.phase = 'done';
        options.done(`${name}: ${verdict.text}`);
      }
    }
    return inPhase('seeding', 'rolling').find((task) => hasFailed(task, options.timeoutMs));
  }

  for (const claim of plan.claims) await write(client, claim);
  for (let answeredMs = performance.now(); ; await sleep(pollMs)) {
    try {
      const failed = await advance();
      if (failed !== undefined)
        return {
          service: failed.unit.name,
          verdict: failed.verdict,
          skipped: inPhase('pending').map(({ unit }) => unit.name),
        };
      if (inPhase('done').length === tasks.length) return null;
      answeredMs = performance.now();
      const lines = inPhase('seeding', 'rolling').map(
        ({ unit, phase, verdict }) =>
          `${unit.name}: ${phase === 'seeding' ? 'preparing volumes, ' : ''}${verdict.text}`,
      );
      if (lines.length > 0) options.step(lines.join('; '));
    } catch (error) {
      if ((error instanceof ApiError && error.code < 500) || performance.now() - answeredMs > outageMsMax) throw error;
      options.step(`waiting for the cluster: ${(error as Error).message}`);
    }
  }
}

function hasFailed({ unit, verdict: { state }, phaseSinceMs, stateSinceMs }: Task, timeoutMs: number): boolean {
  const lastedMs = performance.now() - stateSinceMs;
  if (state === 'failed' || performance.now() - phaseSinceMs > timeoutMs) return true;
  if (state === 'unready') return lastedMs > Math.max(patienceMs, (unit.unhealthyAfterSeconds ?? Infinity) * 1000);
  return state === 'stuck' && lastedMs > patienceMs;
}

/** Only before a service mounts a claim for the first time. */
function needsSeed({ seed, workload }: Unit, installed: readonly KubeObject[]): boolean {
  const volumes = listAt(findIn(installed, workload), 'spec.template.spec.volumes');
  const isKnown = (name: string): boolean =>
    volumes.some((volume) => textAt(volume, 'persistentVolumeClaim.claimName') === name) &&
    findIn(installed, { ...kinds.claim, metadata: { name } }) !== undefined;
  return seed !== undefined && !seed.claims.every(isKnown);
}

async function observe(client: Client, namespace: string): Promise<(workload: Unit['workload']) => Verdict> {
  // Owners first, so that what they own is at least as new.
  const [deployments, jobs] = await Promise.all([
    client.list<Deployment>(kinds.deployment, { namespace }),
    client.list<Job>(kinds.job, { namespace }),
  ]);
  const [sets, pods] = await Promise.all([
    client.list<ReplicaSet>(replicaSetKind, { namespace }),
    client.list<Pod>({ apiVersion: 'v1', kind: 'Pod' }, { namespace }),
  ]);
  return (workload) => {
    const deployment = findIn(deployments.items, workload),
      job = findIn(jobs.items, workload);
    if (deployment !== undefined) return rolloutVerdict(deployment, sets.items, pods.items);
    return job === undefined
      ? { state: 'failed', text: `its ${workload.kind} was deleted meanwhile` }
      : jobVerdict(job, pods.items);
  };
}
