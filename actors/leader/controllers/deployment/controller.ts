// The Deployment controller: one ReplicaSet per revision of the template, grown and shrunk in steps.
// Source: Kubernetes, "Deployments", and pkg/controller/deployment.
//
// Each reconciliation takes one step and writes it as one command: the ReplicaSets that change together with
// what the Deployment says of it. What always holds: old and new pods are counted from the ReplicaSets'
// status, which only their own controller writes.

import { deletion } from '../../../../cluster/api/verbs/deletion.ts';
import { conditionOf } from '../../../../cluster/objects/conditions.ts';
import { objectKey, splitKey } from '../../../../cluster/ids.ts';
import type { ObjectKey } from '../../../../cluster/ids.ts';
import {
  controllerOf, createOp, keyOf, newborn, ownerReference, resources, updateOp,
} from '../../../../cluster/objects/objects.ts';
import { isActive } from '../../../../cluster/objects/kinds/pod-state.ts';
import { matchesSelector } from '../../../../cluster/objects/selector.ts';
import type { Condition, Deployment, Pod, ReplicaSet } from '../../../../cluster/objects/types.ts';
import { isSingleReplica, isWaitingForClaim } from '../../../../cluster/state/volumes/exclusive-claims.ts';
import { claimable, get, list } from '../../../../cluster/state/query.ts';
import type { State } from '../../../../cluster/state/state.ts';
import type { Change, Op } from '../../../../cluster/state/types.ts';
import { claim } from '../claim.ts';
import type { ControllerDefinition, Note, ReconcileContext, Reconciliation, Step } from '../controller.ts';
import { nothing } from '../controller.ts';
import { separateSteps, warningOf } from '../steps.ts';
import {
  countedStatus, deadlineInMs, hasDeadline, isComplete, rolloutStatus, without, withStamped, withStatus,
} from './status.ts';
import type { DeploymentStatus } from './status.ts';
import {
  byAge, desiredAnnotation, findNewSet, hashLabel, maxAnnotation, exactMaxRevision, newSetAnnotations,
  revisionAnnotation, exactRevisionOf, setsToForget, templateHash, withHash,
} from './history.ts';
import { sameContent } from '../../../../cluster/canonical.ts';
import {
  activeOrLatest, boundsOf, growNew, isRolling, isSaturated, isScaled, newSetReplicas, proportional,
  replicasOf, shrinkOld,
} from './rolling.ts';
import type { Scale } from './rolling.ts';
import { pendingPrefetch } from './prefetch.ts';
import { awaitsRoom, blockedPodOf } from './room.ts';
import type { Predict } from './room.ts';
import { imageWaitCondition } from '../../../../cluster/objects/records/applications/image-wait.ts';
import { awaitsTurn, isLone, isReadyForTurn } from '../../../../cluster/objects/records/applications/lone-workers.ts';
import { finishedSteps } from './finished.ts';
import { isFinished } from '../../../../cluster/objects/records/projects/compose-annotations.ts';

export const createDeploymentController = (predict: Predict): ControllerDefinition => ({
  name: 'deployment',
  component: 'deployment-controller',
  keysOf: deploymentsOf,
  allKeys: (state) =>
    list<Deployment>(state, resources.deployments).map((d) => keyOf(resources.deployments, d)),
  reconcile: (state, key, context) => reconcileDeployment(state, key, { ...context, predict }),
});

type Context = ReconcileContext & { readonly predict: Predict };

/** How often an update whose new pod can't be placed asks whether it would fit without the old one. */
const roomRecheckMs = 2_000;

/** One Deployment with its ReplicaSets, sorted into the current one and the others (oldest first). */
interface Rollout {
  readonly deployment: Deployment;
  readonly newSet: ReplicaSet | null;
  readonly oldSets: readonly ReplicaSet[];
  readonly all: readonly ReplicaSet[];
  /** Set while the old pod runs on only because a node lacks the new images. */
  readonly imageWait?: Condition;
}

function reconcileDeployment(state: State, key: string, context: Context): Reconciliation {
  const deployment = get<Deployment>(state, key as ObjectKey);
  if (deployment === null) return nothing;
  const claimed = claim(
    deployment,
    deployment.spec.selector,
    claimable<ReplicaSet>(state, resources.replicaSets, deployment),
    resources.replicaSets,
  );
  if (claimed.ops.length > 0) return { steps: [{ ops: claimed.ops }] };
  const sets = claimed.own;
  const newSet = findNewSet(deployment, sets);
  const oldSets = byAge(sets.filter((set) => set !== newSet));
  const rollout: Rollout = {
    deployment,
    newSet,
    oldSets,
    all: newSet === null ? oldSets : [...oldSets, newSet],
  };
  if (deployment.metadata.deletionTimestamp !== undefined) {
    return conclude(rollout, [], [], context, 'counted');
  }
  const finished = finishedSteps(state, deployment, newSet, oldSets);
  if (finished.length > 0) return { steps: finished };
  const paused = pausedCondition(deployment, context.nowWallMs);
  if (paused !== null) return { steps: [{ ops: [updateOp(resources.deployments, deployment, paused)] }] };
  if (deployment.spec.paused === true || isScaled(deployment, rollout.all)) return resize(rollout, context);
  return isRolling(deployment) ? rollingUpdate(state, rollout, context) : recreate(state, rollout, context);
}

function deploymentsOf(state: State, { key, object, previous }: Change): readonly string[] {
  const { resource, namespace } = splitKey(key);
  if (resource === resources.deployments) return [key];
  if (resource === resources.replicaSets) {
    const owned = [object, previous].flatMap((set) => {
      const owner = set === null ? null : controllerOf(set);
      return owner?.kind === 'Deployment' ? [objectKey(resources.deployments, namespace, owner.name)] : [];
    });
    return owned.length > 0 ? [...new Set(owned)] : adopters(state, namespace, object as ReplicaSet);
  }
  // Recreate waits for the last old pod to go, and a rolling update for a new one to ask for its claim, turn or room.
  if (resource !== resources.pods || previous === null) return [];
  const owner = controllerOf(object);
  if (owner?.kind !== 'ReplicaSet') return [];
  const set = get<ReplicaSet>(state, objectKey(resources.replicaSets, namespace, owner.name));
  const above = set === null ? null : controllerOf(set);
  if (above === null) return [];
  const deployment = get<Deployment>(state, objectKey(resources.deployments, namespace, above.name));
  const isAwaited = [awaitsHandOver, awaitsRoom, isFinished].some((holds) => holds(object as Pod));
  if (deployment === null || (isRolling(deployment) && !isAwaited)) return [];
  return [keyOf(resources.deployments, deployment)];
}

function adopters(state: State, namespace: string, set: ReplicaSet): readonly string[] {
  return list<Deployment>(state, resources.deployments, namespace)
    .filter(({ spec }) => matchesSelector(spec.selector, set.metadata.labels))
    .map((deployment) => keyOf(resources.deployments, deployment));
}

/**
 * The Deployment with Progressing at Unknown while it is paused, and again when it goes on; null if it says
 * so.
 */
function pausedCondition(deployment: Deployment, nowWallMs: number): Deployment | null {
  if (!hasDeadline(deployment)) return null;
  const reason = conditionOf(deployment.status?.conditions, 'Progressing')?.reason;
  if (reason === 'ProgressDeadlineExceeded') return null;
  const paused = deployment.spec.paused === true;
  if (paused === (reason === 'DeploymentPaused')) return null;
  const next = paused
    ? {
        type: 'Progressing',
        status: 'Unknown' as const,
        reason: 'DeploymentPaused',
        message: 'Deployment is paused',
      }
    : {
        type: 'Progressing',
        status: 'Unknown' as const,
        reason: 'DeploymentResumed',
        message: 'Deployment is resumed',
      };
  const conditions = withStamped(deployment.status?.conditions, next, nowWallMs);
  return { ...deployment, status: { ...deployment.status, conditions } };
}

// ── the three ways ───────────────────────────────────────────────────────────────────────────────────────

function rollingUpdate(state: State, rollout: Rollout, context: Context): Reconciliation {
  const { deployment, newSet, oldSets, all } = rollout;
  if (newSet === null) return createNewSet(state, rollout, context);
  const numbered = numberNewSet(rollout, newSet, context);
  if (numbered !== null) return numbered;
  const grown = growNew(deployment, all, newSet);
  if (grown !== null) return conclude(rollout, [grown], [], context, 'rollout');
  const shrunk = shrinkOld(deployment, newSet, oldSets);
  if (shrunk.length > 0) return conclude(rollout, shrunk, [], context, 'rollout');
  return handOver(state, rollout, newSet, context) ?? finish(rollout, context);
}

/** A pod asks for its claim or its turn only once it has its images. */
const awaitsHandOver = (pod: Pod): boolean =>
  isActive(pod) && (isReadyForTurn(pod) || (isSingleReplica(pod) && isWaitingForClaim(pod)));

/** Stops the old pod although the new one isn't available, because the new one needs its claim, its turn or its room. */
function handOver(state: State, rollout: Rollout, newSet: ReplicaSet, context: Context): Reconciliation | null {
  const { deployment, oldSets } = rollout;
  if (oldSets.every((set) => replicasOf(set) === 0)) return null;
  const pod = claimable<Pod>(state, resources.pods, newSet)
    .find((each) => controllerOf(each)?.uid === newSet.metadata.uid && awaitsHandOver(each));
  if (pod !== undefined) {
    // Once the Deployment has ceased to be lone, the pod is about to start beside the old one.
    if (awaitsTurn(pod) && !isLone(deployment)) return null;
    const limit = awaitsTurn(pod) ? 'run' : 'write to their claim';
    const why = `the new pod ${pod.metadata.name} has its images, and only one of them may ${limit} at a time`;
    return stopOldPod(rollout, why, context);
  }
  const blocked = blockedPodOf(state, { deployment, newSet, oldSets }, context.predict, context);
  if (blocked === null) return null;
  if (blocked.node === null) return awaitRoom(rollout, [], context);
  const prefetch = pendingPrefetch(state, { set: newSet, pod: blocked.pod, nodeName: blocked.node }, context);
  if (prefetch !== null) return awaitRoom({ ...rollout, imageWait: prefetch.condition }, prefetch.ops, context);
  return stopOldPod(rollout, `the new pod can't be placed beside it, but fits on ${blocked.node} without it`, context);
}

function stopOldPod(rollout: Rollout, why: string, context: ReconcileContext): Reconciliation {
  const shrunk = rollout.oldSets.filter((set) => replicasOf(set) > 0).map((set) => ({ set, replicas: 0 }));
  const message = `Stopping the old pod first: ${why}`;
  const note: Note = { object: rollout.deployment, type: 'Normal', reason: 'HandingOverClaim', message };
  const { steps } = conclude(rollout, shrunk, [], context, 'rollout');
  return { steps: steps.map((step) => ({ ...step, notes: [note, ...step.notes ?? []] })) };
}

/** Any change of a node, a volume or another pod may let the new pod fit without the old one, so this looks again. */
function awaitRoom(rollout: Rollout, ops: readonly Op[], context: ReconcileContext): Reconciliation {
  const steps = [...(ops.length > 0 ? [{ ops }] : []), ...finish(rollout, context).steps];
  return steps.length > 0 ? { steps } : { steps, requeueAfterMs: roomRecheckMs };
}

function recreate(state: State, rollout: Rollout, context: ReconcileContext): Reconciliation {
  const { deployment, newSet, oldSets } = rollout;
  const shrunk = oldSets.filter((set) => replicasOf(set) > 0).map((set) => ({ set, replicas: 0 }));
  if (shrunk.length > 0) return conclude(rollout, shrunk, [], context, 'rollout');
  if (oldPodsRun(state, rollout)) return conclude(rollout, [], [], context, 'rollout');
  if (newSet === null) return createNewSet(state, rollout, context);
  const numbered = numberNewSet(rollout, newSet, context);
  if (numbered !== null) return numbered;
  if (replicasOf(newSet) !== replicasOf(deployment)) {
    return conclude(rollout, [{ set: newSet, replicas: replicasOf(deployment) }], [], context, 'rollout');
  }
  return finish(rollout, context);
}

/**
 * A pod of an old revision that is not over, terminating ones too: Recreate never lets two revisions
 * overlap.
 */
function oldPodsRun(state: State, { oldSets }: Rollout): boolean {
  return oldSets.some((set) => claimable<Pod>(state, resources.pods, set).some((pod) =>
    controllerOf(pod)?.uid === set.metadata.uid && pod.status?.phase !== 'Failed'
      && pod.status?.phase !== 'Succeeded'));
}

/** Paused, or a new size in the middle of a rollout: sizes change, the rollout does not go on. */
function resize(rollout: Rollout, context: ReconcileContext): Reconciliation {
  const { deployment, newSet, oldSets, all } = rollout;
  const forgotten = deployment.spec.paused === true ? setsToForget(deployment, oldSets) : [];
  return conclude(rollout, resized(deployment, newSet, oldSets, all), forgotten, context, 'counted');
}

function resized(
  deployment: Deployment,
  newSet: ReplicaSet | null,
  oldSets: readonly ReplicaSet[],
  all: readonly ReplicaSet[],
): readonly Scale[] {
  const one = activeOrLatest(newSet, oldSets);
  if (one !== null) return [{ set: one, replicas: replicasOf(deployment) }];
  const active = all.filter((set) => replicasOf(set) > 0);
  if (isSaturated(deployment, newSet)) {
    return active.filter((set) => set !== newSet).map((set) => ({ set, replicas: 0 }));
  }
  return isRolling(deployment) ? proportional(deployment, active) : [];
}

function finish(rollout: Rollout, context: ReconcileContext): Reconciliation {
  const { deployment, oldSets, newSet, all } = rollout;
  const complete = isComplete(deployment, countedStatus(deployment, all, newSet, context.nowWallMs));
  return conclude(rollout, [], complete ? setsToForget(deployment, oldSets) : [], context, 'rollout');
}

// ── writing ──────────────────────────────────────────────────────────────────────────────────────────────

/** The scales, the sets that go, and what the Deployment then says, as one step. */
function conclude(
  rollout: Rollout, scales: readonly Scale[], forgotten: readonly ReplicaSet[], context: ReconcileContext,
  kind: 'counted' | 'rollout',
): Reconciliation {
  const { deployment, newSet, all } = rollout;
  const ops: Op[] = [], notes: Note[] = [];
  for (const { set, replicas } of scales) {
    const next = sized(deployment, set, replicas);
    if (next === null) continue;
    ops.push(updateOp(resources.replicaSets, set, next));
    if (replicas !== replicasOf(set)) {
      notes.push(scalingNote(deployment, set.metadata.name, replicasOf(set), replicas));
    }
  }
  const pruning = separateSteps(forgotten.flatMap((set) => deletion(resources.replicaSets, set, context) ?? []));
  const status = kind === 'counted'
    ? countedStatus(deployment, all, newSet, context.nowWallMs)
    : rolloutStatus(deployment, all, newSet, context.nowWallMs);
  const conditions = [...without(status.conditions, imageWaitCondition), ...rollout.imageWait ? [rollout.imageWait] : []];
  const next = withStatus(deployment, { ...status, conditions });
  if (next !== null) ops.push(updateOp(resources.deployments, deployment, next));
  if (ops.length > 0) return { steps: [{ ops, notes }, ...pruning] };
  if (pruning.length > 0) return { steps: pruning };
  const requeueAfterMs = kind === 'counted' ? null : deadlineInMs(deployment, status, context.nowWallMs);
  return requeueAfterMs === null ? nothing : { steps: [], requeueAfterMs: Math.max(1_000, requeueAfterMs) };
}

function sizeAnnotations(deployment: Deployment): Readonly<Record<string, string>> {
  const replicas = replicasOf(deployment);
  return {
    [desiredAnnotation]: String(replicas),
    [maxAnnotation]: String(replicas + boundsOf(deployment).maxSurge),
  };
}

function sized(deployment: Deployment, set: ReplicaSet, replicas: number): ReplicaSet | null {
  const annotations = { ...set.metadata.annotations, ...sizeAnnotations(deployment) };
  const changed = replicas !== replicasOf(set);
  if (!changed && sameContent(annotations, set.metadata.annotations)) return null;
  const generation = (set.metadata.generation ?? 1) + (changed ? 1 : 0);
  return { ...set, metadata: { ...set.metadata, annotations, generation }, spec: { ...set.spec, replicas } };
}

function scalingNote(deployment: Deployment, name: string, from: number, to: number): Note {
  const message = `Scaled ${to > from ? 'up' : 'down'} replica set ${name} from ${from} to ${to}`;
  return { object: deployment, type: 'Normal', reason: 'ScalingReplicaSet', message };
}

/** A ReplicaSet for a template that has none; a name that is taken by another is evaded by the next hash. */
function createNewSet(state: State, rollout: Rollout, context: ReconcileContext): Reconciliation {
  const { deployment, all } = rollout;
  const { name, namespace = '' } = deployment.metadata;
  const template = deployment.spec.template;
  const hash = templateHash(template, deployment.status?.collisionCount ?? 0);
  const setName = `${name}-${hash}`;
  if (get(state, objectKey(resources.replicaSets, namespace, setName)) !== null) {
    const collisionCount = (deployment.status?.collisionCount ?? 0) + 1;
    const next = { ...deployment, status: { ...deployment.status, collisionCount } };
    return { steps: [{ ops: [updateOp(resources.deployments, deployment, next)] }] };
  }
  const revision = exactMaxRevision(all) + 1n;
  const replicas = newSetReplicas(deployment, all, 0);
  const { matchLabels, matchExpressions } = deployment.spec.selector;
  const set: ReplicaSet = newborn(
    {
      apiVersion: 'apps/v1',
      kind: 'ReplicaSet',
      metadata: {
        name: setName,
        namespace,
        generation: 1,
        labels: { ...template.metadata?.labels, [hashLabel]: hash },
        annotations: {
          ...newSetAnnotations(deployment, undefined, revision),
          ...sizeAnnotations(deployment),
        },
        ownerReferences: [ownerReference(deployment)],
      },
      spec: {
        replicas,
        ...(deployment.spec.minReadySeconds ? { minReadySeconds: deployment.spec.minReadySeconds } : {}),
        selector: {
          matchLabels: { ...matchLabels, [hashLabel]: hash },
          ...(matchExpressions === undefined ? {} : { matchExpressions }),
        },
        template: withHash(template, hash),
      },
      status: { replicas: 0 },
    },
    { uid: context.newUid(), nowWallMs: context.nowWallMs },
  );
  const progressing = hasDeadline(deployment)
    ? withStamped(
        deployment.status?.conditions,
        {
          type: 'Progressing',
          status: 'True',
          reason: 'NewReplicaSetCreated',
          message: `Created new replica set "${setName}"`,
        },
        context.nowWallMs,
      )
    : deployment.status?.conditions;
  const next = revised(
    deployment,
    revision,
    progressing === undefined ? deployment.status : { ...deployment.status, conditions: progressing },
  );
  const notes = replicas > 0 ? [scalingNote(deployment, setName, 0, replicas)] : [];
  const ops = [
    createOp(resources.replicaSets, set),
    ...(next === null ? [] : [updateOp(resources.deployments, deployment, next)]),
  ];
  const refused = warningOf(deployment, 'ReplicaSetCreateError', `Failed to create new replica set "${setName}": `);
  return { steps: [{ ops, notes, refused }, ...failureSteps(deployment, refused, context)] };
}

/** Says in the Deployment's status that its new ReplicaSet was refused. */
function failureSteps(deployment: Deployment, { reason, message }: Note, context: ReconcileContext): readonly Step[] {
  if (context.refusal === null || !hasDeadline(deployment)) return [];
  const failed = { type: 'Progressing', status: 'False', reason, message: `${message}${context.refusal.message}` } as const;
  const conditions = withStamped(deployment.status?.conditions, failed, context.nowWallMs);
  if (conditions === deployment.status?.conditions) return [];
  return [{ ops: [updateOp(resources.deployments, deployment, { ...deployment, status: { ...deployment.status, conditions } })] }];
}

/** Makes the current set the newest revision, and the Deployment say so; null if it does already. */
function numberNewSet(
  rollout: Rollout,
  newSet: ReplicaSet,
  context: ReconcileContext,
): Reconciliation | null {
  const { deployment, oldSets } = rollout;
  const ops: Op[] = [];
  const annotations = newSetAnnotations(deployment, newSet.metadata.annotations, exactMaxRevision(oldSets) + 1n);
  const minReadySeconds = deployment.spec.minReadySeconds ?? 0;
  const respecced = (newSet.spec.minReadySeconds ?? 0) !== minReadySeconds;
  const metadata = {
    ...newSet.metadata,
    annotations,
    generation: (newSet.metadata.generation ?? 1) + (respecced ? 1 : 0),
  };
  if (respecced || !sameContent(annotations, newSet.metadata.annotations ?? {})) {
    ops.push(
      updateOp(resources.replicaSets, newSet, {
        ...newSet,
        metadata,
        spec: respecced ? { ...newSet.spec, minReadySeconds } : newSet.spec,
      }),
    );
  }
  const known =
    conditionOf(deployment.status?.conditions, 'Progressing') !== null || !hasDeadline(deployment);
  const status = known
    ? deployment.status
    : {
        ...deployment.status,
        conditions: withStamped(
          deployment.status?.conditions,
          {
            type: 'Progressing',
            status: 'True',
            reason: 'FoundNewReplicaSet',
            message: `Found new replica set "${newSet.metadata.name}"`,
          },
          context.nowWallMs,
        ),
      };
  const next = revised(deployment, exactRevisionOf({ metadata }), status);
  if (next !== null) ops.push(updateOp(resources.deployments, deployment, next));
  return ops.length === 0 ? null : { steps: [{ ops }] };
}

/** The Deployment at this revision with this status; null where nothing changes. */
function revised(
  deployment: Deployment,
  revision: bigint,
  status: DeploymentStatus | undefined,
): Deployment | null {
  const annotations = { ...deployment.metadata.annotations, [revisionAnnotation]: String(revision) };
  if (exactRevisionOf(deployment) === revision && status === deployment.status) return null;
  return {
    ...deployment,
    metadata: { ...deployment.metadata, annotations },
    ...(status === undefined ? {} : { status }),
  };
}
