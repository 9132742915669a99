// Starts the workloads of a compose project in the order of `depends_on`, as `shoal compose up` does.

import { conditionOf } from '../../../../cluster/objects/conditions.ts';
import { numberAt, withAt } from '../../../../cluster/objects/fields.ts';
import {
  followsAnnotation,
  needsAnnotation,
  seedAnnotation,
} from '../../../../cluster/objects/records/projects/start-order.ts';
import { isCalm } from '../../../programs/protocol/outcomes.ts';
import { BadInput, BadInputAtSeed } from '../../../world/artefact.ts';
import type { ClusterSpec } from '../../file/load.ts';
import type { Manifest } from '../../file/manifests.ts';
import { idOf, namespaceOf } from '../../file/surroundings/objects.ts';
import type { AnyCluster } from '../any-cluster.ts';
import { missingReason, podsOf } from '../applications.ts';
import type { Workload } from '../applications.ts';
import { selectObjects } from '../select.ts';

const orderAnnotations = [needsAnnotation, followsAnnotation, seedAnnotation];
const pollMs = 250;
/** The default `--timeout` of `shoal compose up`. */
const neededMsMax = 600_000;
/** A service that only has to have started may itself be waiting for those that follow it. */
export const followedMsMax = 30_000;

/** Whether it has to wait for others, or to be cleared away. */
export const isOrdered = (manifest: Manifest, spec: ClusterSpec): boolean =>
  isSuite(manifest, spec) || orderAnnotations.some((key) => manifest.object.metadata.annotations?.[key] !== undefined);

/** Writes those of `manifests` that `isOrdered`, after the caller has written the others. Rejects if a needed one fails. */
export async function startInOrder(
  cluster: AnyCluster,
  manifests: readonly Manifest[],
  write: (manifest: Manifest, verb: 'apply' | 'delete') => Promise<void>,
): Promise<void> {
  const pending = new Set(manifests.filter((each) => isOrdered(each, cluster.spec)));
  if (pending.size === 0) return;
  const byId = new Map(manifests.map((each) => [idOf(each.object), each]));
  const writtenMs = new Map(manifests.filter((each) => !pending.has(each)).map((each) => [each, cluster.nowMs()]));
  const done = new Set<Manifest>();

  function listedIn({ object }: Manifest, annotation: string): Manifest[] {
    const names = String(object.metadata.annotations?.[annotation] ?? '').split(',');
    return names.flatMap((name) => byId.get(`${namespaceOf(object)}/${name}`) ?? []);
  }

  /** Whether its follower starts although it isn't up yet. */
  function isOvertaken(live: Workload | undefined, follower: Manifest): boolean {
    if (live === undefined || !startsAtOnce(follower, cluster.spec) || !hasStarted(cluster, live)) return false;
    const advice = 'if that needs it to be ready, give its "depends_on" the condition service_healthy';
    cluster.notes.add(`this seed did not wait for ${live.metadata.name} before it started the suite; ${advice}`);
    return true;
  }

  const isServing = (live: Workload, isNeeded: boolean): boolean =>
    isUp(live) && (isNeeded || !isYetToListen(cluster, live));

  async function hasSucceeded(manifest: Manifest, follower: Manifest, isNeeded: boolean): Promise<boolean> {
    if (done.has(manifest)) return true;
    const sinceMs = writtenMs.get(manifest);
    if (sinceMs === undefined) return false;
    const { object } = manifest;
    const query = { ...object, namespace: namespaceOf(object), name: object.metadata.name ?? '' };
    const live = selectObjects<Workload>(cluster.state(), query)?.[0];
    if (live !== undefined && isServing(live, isNeeded)) {
      done.add(manifest);
      if (object.metadata.annotations?.[seedAnnotation] === 'true') await write(manifest, 'delete');
      return true;
    }
    const waitedMs = cluster.nowMs() - sinceMs;
    if (!isNeeded) return waitedMs > followedMsMax || isOvertaken(live, follower);
    const failure = conditionOf(live?.status?.conditions, 'Failed');
    if (failure === null && waitedMs < neededMsMax) return false;
    const why = failure?.message ?? (live === undefined ? 'it was deleted' : missingReason(cluster, live));
    const what = failure === null ? `was not ready after ${neededMsMax / 60_000} minutes` : 'has failed';
    const message = `${manifest.locate([])} ${what}, so the services that need it can't start: ${why}`;
    // A program's failure may depend on the seed, and only its output explains it.
    if (cluster.spec.linux !== undefined) throw new BadInputAtSeed(`seed ${cluster.spec.seed}: ${message}`);
    throw new BadInput(message);
  }

  async function mayStart(manifest: Manifest): Promise<boolean> {
    for (const other of listedIn(manifest, needsAnnotation))
      if (!(await hasSucceeded(other, manifest, true))) return false;
    for (const other of listedIn(manifest, followsAnnotation))
      if (!(await hasSucceeded(other, manifest, false))) return false;
    // The faults begin once all have started, and would miss a suite that had gone ahead.
    return !isSuite(manifest, cluster.spec) || pending.size === 1 || startsAtOnce(manifest, cluster.spec);
  }

  // Without a cycle, the workloads start or fail one after the other at worst.
  const deadlineMs = cluster.nowMs() + (pending.size + 1) * (neededMsMax + followedMsMax);
  for (;;) {
    for (const manifest of pending) {
      if (!(await mayStart(manifest))) continue;
      await write(withoutOrder(manifest), 'apply');
      pending.delete(manifest);
      writtenMs.set(manifest, cluster.nowMs());
    }
    const [waiting] = pending;
    if (waiting === undefined) return;
    if (cluster.nowMs() > deadlineMs) throw new BadInput(`${waiting.locate([])} waits for itself, by way of others`);
    await cluster.sleep(pollMs);
  }
}

/**
 * Under Docker, a plain `depends_on` only orders the starts, and a suite then races with its database. Who wins depends on
 * how long each computes, which takes no time here. So the seed decides, and a calm one lets the database win.
 * Other services always wait: a migration that lost its race would end the run without a verdict.
 */
const startsAtOnce = (manifest: Manifest, spec: ClusterSpec): boolean =>
  isSuite(manifest, spec) && spec.seed % 2 === 0 && !isCalm(spec.seed, spec.outcomes);

const isSuite = ({ object }: Manifest, { suite }: ClusterSpec): boolean =>
  suite !== undefined && object.kind === 'Job' && object.metadata.name === suite.job;

/** Without a health check, a service is ready as soon as it runs. A suite's project waits for its first port instead. */
function isYetToListen(cluster: AnyCluster, workload: Workload): boolean {
  if (cluster.spec.suite === undefined || workload.kind === 'Job') return false;
  return podsOf(cluster.state(), workload)
    .filter(({ spec }) => spec.containers.every(({ readinessProbe }) => readinessProbe === undefined))
    .some(({ status }) => cluster.kernel?.serves(status?.podIP ?? '') === false);
}

function hasStarted(cluster: AnyCluster, workload: Workload): boolean {
  const containers = podsOf(cluster.state(), workload).flatMap(({ status }) => status?.containerStatuses ?? []);
  return containers.some(({ state, restartCount }) => restartCount > 0 || (state?.running ?? state?.terminated));
}

/** A rehearsal copies the cluster's objects, and starts them all at once. */
function withoutOrder(manifest: Manifest): Manifest {
  const all = Object.entries(manifest.object.metadata.annotations ?? {});
  const annotations = Object.fromEntries(all.filter(([key]) => !orderAnnotations.includes(key)));
  return { ...manifest, object: withAt(manifest.object, 'metadata.annotations', annotations) };
}

function isUp(workload: Workload): boolean {
  if (workload.kind === 'Job') return conditionOf(workload.status?.conditions, 'Complete') !== null;
  return (numberAt(workload, 'status.availableReplicas') ?? 0) >= (numberAt(workload, 'spec.replicas') ?? 1);
}
