// Installs, upgrades and rolls back a set of manifests in Helm's order: hooks, the objects, deleting those that are no
// longer wanted, and hooks again. Where Helm would give up, this reports a setback and carries on, so the rest is still checked.

import { conditionOf } from '../../../../cluster/objects/conditions.ts';
import { at, numberAt, textAt, withAt } from '../../../../cluster/objects/fields.ts';
import type { ObjectInput } from '../../../../sdk/client.ts';
import { isDumped } from '../../file/manifests.ts';
import type { Manifest } from '../../file/manifests.ts';
import {
  hookEventsOf,
  idOf,
  isDeletedOnSuccess,
  isForced,
  isHelmHook,
  isKept,
  isRenewed,
  isWebhookConfiguration,
  namespaceOf,
  ownsClaims,
  scaledId,
  templateOf,
} from '../../file/surroundings/objects.ts';
import { currentVersion, missingReason, podsOf, runsToCompletion } from '../applications.ts';
import type { Workload } from '../applications.ts';
import { applyManifests, writeManifest } from '../manifests/apply.ts';
import { causeAt } from '../cause.ts';
import type { AnyCluster, ReleaseVerb } from '../any-cluster.ts';
import { obstacleOf } from '../manifests/obstacles.ts';
import { selectObjects } from '../select.ts';
import { awaitOutcome } from '../setup.ts';
import { autoscalersOf } from '../symptoms/requirements.ts';

interface Release {
  readonly manifests: readonly Manifest[];
  readonly written?: readonly ObjectInput[];
}

/** A finished Job that expires sooner is taken to be gone before anything else happens. */
const lastingTtlSecondsMin = 3_600;

export async function release(
  cluster: AnyCluster,
  { manifests, written = [] }: Release,
  verb: ReleaseVerb,
): Promise<void> {
  const previous = cluster.release;
  cluster.release = manifests;
  const {
    given = [],
    hooks = [],
    webhooks = [],
    rest = [],
  } = Object.groupBy(manifests, ({ object, isStandIn }) => {
    if (isStandIn || object.kind === 'Namespace') return 'given';
    return hookEventsOf(object).length > 0 ? 'hooks' : isWebhookConfiguration(object) ? 'webhooks' : 'rest';
  });
  await applyManifests(cluster, given);
  await runHooks(cluster, hooks, `pre-${verb}`);
  cluster.events.emit('writing', true);
  const changed = await prepare(cluster, rest, previous);
  await applyManifests(cluster, changed);
  // Helm creates webhooks last, so the first pods usually get in before them.
  if (verb === 'install' && webhooks.length > 0) await awaitOutcome(cluster);
  await applyManifests(cluster, webhooks);
  await prune(cluster, previous, manifests);
  cluster.written = written;
  cluster.events.emit('released', written, verb);
  cluster.events.emit('writing', false);
  await runHooks(cluster, hooks, `post-${verb}`);
  await awaitOutcome(cluster);
  for (const manifest of changed) await awaitJob(cluster, manifest);
  // Argo CD keeps its hooks until the whole sync has succeeded.
  await deleteSucceeded(
    cluster,
    hooks.filter(({ object }) => !isHelmHook(object)),
  );
}

const liveOf = (cluster: AnyCluster, object: ObjectInput): Workload | undefined =>
  selectObjects<Workload>(cluster.state(), {
    ...object,
    namespace: namespaceOf(object),
    name: object.metadata.name ?? '',
  })?.[0];

/** Makes server-side apply behave as the three-way merge of Helm and kubectl does. Returns what is left to apply. */
async function prepare(
  cluster: AnyCluster,
  manifests: readonly Manifest[],
  previous: readonly Manifest[],
): Promise<Manifest[]> {
  const before = new Map(previous.map((each) => [idOf(each.object), each]));
  const changed: Manifest[] = [];
  for (const manifest of manifests) {
    const { object } = manifest;
    const old = before.get(idOf(object));
    const live = old && liveOf(cluster, object);
    if (old === undefined || live === undefined) {
      changed.push(manifest);
      continue;
    }
    const isUnowned = old.isStandIn || isDumped(old);
    if ((isDumped(manifest) && isDumped(old)) || (isUnowned && object.kind === 'PersistentVolumeClaim')) continue;
    // Such a Job has expired by the next release.
    const hasExpired = at(live, 'spec.ttlSecondsAfterFinished') !== undefined;
    if (old.isStandIn || hasExpired || (object.kind === 'Job' && isForced(object)))
      await writeManifest(cluster, old, 'delete');
    for (const path of ['spec.strategy', 'spec.updateStrategy']) {
      const type = textAt(object, `${path}.type`);
      if (['Recreate', 'OnDelete'].includes(type) && at(live, `${path}.rollingUpdate`) !== undefined)
        await cluster.client.patch(live, withAt({}, path, { type, rollingUpdate: null }));
    }
    changed.push(withReplicas(cluster, manifest, old, live));
  }
  return changed;
}

/** Leaving `replicas` out keeps their number, unless the previous release had set it: then it falls to 1. */
function withReplicas(cluster: AnyCluster, manifest: Manifest, old: Manifest, live: Workload): Manifest {
  const running = live.spec?.replicas;
  if (running === undefined) return manifest;
  const stated = at(manifest.object, 'spec.replicas') as number | undefined;
  const replicas = stated ?? (at(old.object, 'spec.replicas') === undefined || isDumped(old) ? running : 1);
  const isScaled =
    autoscalersOf(cluster, live).length > 0 && cluster.release.some(({ object }) => scaledId(object) === idOf(live));
  if (replicas < running && (stated === undefined || isScaled) && !isDumped(manifest)) {
    const why =
      stated === undefined
        ? 'removing `replicas` from a manifest resets it once'
        : 'its manifest sets `replicas`, which overrules its autoscaler';
    const text = `is scaled down from ${running} to ${replicas} when it is applied: ${why}`;
    const field = ['spec', 'replicas'];
    const cause = causeAt(stated === undefined ? 'replicas-removed' : 'replicas-overrule', live, field);
    cluster.events.emit('setback', { kind: 'reset', object: live, text, field, cause });
  }
  return { ...manifest, object: withAt(manifest.object, 'spec.replicas', replicas) };
}

async function prune(cluster: AnyCluster, previous: readonly Manifest[], next: readonly Manifest[]): Promise<void> {
  const wanted = Map.groupBy(
    next.map(({ object }) => object),
    idOf,
  );
  for (const manifest of previous) {
    const { object, isStandIn } = manifest;
    // Helm doesn't count hooks as part of a release, so it deletes an object that has become one.
    const isWanted = wanted.get(idOf(object))?.some((each) => !isHelmHook(each) || isDumped(manifest));
    if (isWanted || isStandIn || isKept(object) || liveOf(cluster, object) === undefined) continue;
    await writeManifest(cluster, manifest, 'delete');
    if (ownsClaims(object) || object.kind === 'PersistentVolumeClaim' || object.kind === 'Namespace') {
      const text = 'is deleted with all that it holds, because the manifests no longer have it';
      cluster.events.emit('setback', { kind: 'data', object, text, cause: causeAt('store-deleted', object) });
    }
  }
}

async function runHooks(cluster: AnyCluster, hooks: readonly Manifest[], event: string): Promise<void> {
  const weightOf = ({ object: { metadata } }: Manifest): number =>
    Number(metadata.annotations?.['helm.sh/hook-weight'] ?? metadata.annotations?.['argocd.argoproj.io/sync-wave']) ||
    0;
  const isJob = ({ object }: Manifest): number => Number(templateOf(object) !== undefined);
  const due = hooks.filter(({ object }) => hookEventsOf(object).includes(event));
  for (const hook of due.sort((a, b) => weightOf(a) - weightOf(b) || isJob(a) - isJob(b))) {
    const { object } = hook;
    cluster.events.emit('writing', true);
    if ((templateOf(object) !== undefined || isRenewed(object)) && liveOf(cluster, object) !== undefined) {
      const text = 'is deleted with all that it holds, because it is a hook, which each release creates anew';
      const field = ['metadata', 'annotations'];
      if (object.kind !== 'PersistentVolumeClaim') await writeManifest(cluster, hook, 'delete');
      else
        cluster.events.emit('setback', {
          kind: 'data',
          object,
          text,
          field,
          cause: causeAt('store-is-hook', object, field),
        });
    }
    await applyManifests(cluster, [hook]);
    cluster.events.emit('writing', false);
    await awaitJob(cluster, hook, event);
  }
  await deleteSucceeded(
    cluster,
    due.filter(({ object }) => isHelmHook(object)),
  );
}

async function deleteSucceeded(cluster: AnyCluster, hooks: readonly Manifest[]): Promise<void> {
  for (const hook of hooks)
    if (isDeletedOnSuccess(hook.object) && liveOf(cluster, hook.object)) await writeManifest(cluster, hook, 'delete');
}

/** A hook must finish. Any other Job only has to get to work, and a CronJob is tried once, whatever its schedule. */
async function awaitJob(cluster: AnyCluster, { object, locate }: Manifest, hook?: string): Promise<void> {
  const live = liveOf(cluster, object);
  const isCron = object.kind === 'CronJob';
  if (live === undefined || !(isCron || runsToCompletion(live)) || at(object, 'spec.suspend') === true) return;
  const owner = { apiVersion: live.apiVersion, kind: live.kind, name: live.metadata.name, uid: live.metadata.uid };
  const metadata = { namespace: namespaceOf(object), name: `${object.metadata.name}-trial`, ownerReferences: [owner] };
  const trial = {
    locate,
    object: { apiVersion: 'batch/v1', kind: 'Job', metadata, spec: at(object, 'spec.jobTemplate.spec') },
  };
  if (isCron && liveOf(cluster, trial.object)) await writeManifest(cluster, trial, 'delete');
  if (isCron) await writeManifest(cluster, trial, 'apply');
  const job = liveOf(cluster, isCron ? trial.object : object);
  if (job === undefined) return;
  const isComplete = (): boolean => {
    const current = currentVersion(cluster.state(), job);
    return (
      current === null ||
      at(current, 'status.phase') === 'Succeeded' ||
      conditionOf(current.status?.conditions, 'Complete') !== null
    );
  };
  const isWorking = (): boolean =>
    podsOf(cluster.state(), job).some(
      (pod) => pod.status?.phase === 'Running' && cluster.programs.waitOf(pod) === undefined,
    );
  await awaitOutcome(cluster, () => isComplete() || (hook === undefined && isWorking()), isWorking);
  const isStuck = !isComplete() && !isWorking();
  if (isStuck) {
    const text = `never finishes${hook === undefined ? '' : ` as a ${hook} hook`}: ${missingReason(cluster, job)}`;
    const cause = obstacleOf(cluster, job, object);
    cluster.events.emit('setback', { kind: 'job', object, text, cause, pods: podsOf(cluster.state(), job) });
  }
  // The pods of a finished Job stay, and a budget that selects them counts them.
  const isBrief = (numberAt(job, 'spec.ttlSecondsAfterFinished') ?? Infinity) < lastingTtlSecondsMin;
  if (isBrief || (isCron && (isStuck || at(object, 'spec.successfulJobsHistoryLimit') === 0)))
    await writeManifest(cluster, isCron ? trial : { object, locate }, 'delete');
}
