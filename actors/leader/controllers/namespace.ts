// The namespace controller: a namespace that is being deleted loses everything in it, then itself.
// Source: Kubernetes, "Namespaces", and pkg/controller/namespace/deletion.
//
// What always holds: the last finalizer is taken away only when nothing is left in the namespace, and pods
// are left their grace. Nothing new can come meanwhile: the state refuses it.

import { withCondition } from '../../../cluster/objects/conditions.ts';
import { deletion } from '../../../cluster/api/verbs/deletion.ts';
import { deleteOp, keyOf, resources, updateOp } from '../../../cluster/objects/objects.ts';
import { parseTime, rfc3339 } from '../../../cluster/objects/values/time.ts';
import type { Condition, KubeObject, Namespace } from '../../../cluster/objects/types.ts';
import { objectKey, splitKey } from '../../../cluster/ids.ts';
import type { ObjectKey } from '../../../cluster/ids.ts';
import { limits } from '../../../cluster/limits.ts';
import { get, list, objectsInNamespace } from '../../../cluster/state/query.ts';
import type { State } from '../../../cluster/state/state.ts';
import type { Change, Op } from '../../../cluster/state/types.ts';
import { sameContent } from '../../../cluster/canonical.ts';
import { nothing } from './controller.ts';
import type { ControllerDefinition, ReconcileContext, Reconciliation, Step } from './controller.ts';

export const namespaceController: ControllerDefinition = {
  name: 'namespace',
  component: 'namespace-controller',
  keysOf: emptied,
  allKeys: (state) => list<Namespace>(state, resources.namespaces)
    .filter(isTerminating).map((namespace) => keyOf(resources.namespaces, namespace)),
  reconcile: emptyNamespace,
};

/** The finalizer of every namespace's spec, which this controller alone serves. */
const ownFinalizer = 'kubernetes';

const isTerminating = ({ metadata }: KubeObject): boolean => metadata.deletionTimestamp !== undefined;

function emptied(state: State, { key, object }: Change): readonly string[] {
  const { resource, namespace } = splitKey(key);
  if (resource === resources.namespaces) return isTerminating(object) ? [key] : [];
  if (namespace === '') return [];
  const own = objectKey(resources.namespaces, '', namespace);
  const around = get<Namespace>(state, own);
  return around !== null && isTerminating(around) ? [own] : [];
}

export function emptyNamespace(state: State, key: string, context: ReconcileContext): Reconciliation {
  const namespace = get<Namespace>(state, key as ObjectKey);
  if (namespace === null || !isTerminating(namespace)) return nothing;
  const waitMs = (parseTime(namespace.metadata.deletionTimestamp) ?? 0) + limits.namespaceGraceMs - context.nowWallMs;
  // A timestamp far in the future comes from a wrong clock, and is not waited for.
  if (waitMs > 0 && waitMs <= 2 * limits.namespaceGraceMs) return { steps: [], requeueAfterMs: waitMs };
  const ops = deletions(state, namespace.metadata.name, context.nowWallMs).take(limits.collectedPerCommand).toArray();
  if (ops.length > 0) return { steps: [{ ops, independent: true }, ...failureSteps(namespace, context)] };
  const content = objectsInNamespace(state, namespace.metadata.name);
  if (content.length === 0) return leave(namespace);
  // What is left waits for its grace or for somebody else's finalizer; each of its changes wakes this key.
  const status = {
    ...namespace.status,
    phase: 'Terminating' as const,
    conditions: remaining(namespace, content, context),
  };
  if (sameContent(status, namespace.status)) return nothing;
  return { steps: [{ ops: [updateOp(resources.namespaces, namespace, { ...namespace, status })] }] };
}

/** Says in the namespace's status why its content can't be deleted. */
function failureSteps(namespace: Namespace, { refusal, nowWallMs }: ReconcileContext): readonly Step[] {
  if (refusal === null) return [];
  const conditions = withCondition(namespace.status?.conditions, {
    type: 'NamespaceDeletionContentFailure', status: 'True', reason: 'ContentDeletionFailed',
    message: `Failed to delete all resource types, 1 remaining: ${refusal.message}`,
  }, rfc3339(nowWallMs));
  if (conditions === namespace.status?.conditions) return [];
  return [{ ops: [updateOp(resources.namespaces, namespace, { ...namespace, status: { ...namespace.status, conditions } })] }];
}

/** Pods go first, so that none outlives the NetworkPolicy or configuration that it runs under. */
function* deletions(state: State, namespace: string, nowWallMs: number): Generator<Op, void, undefined> {
  const hasPods = list(state, resources.pods, namespace).length > 0;
  for (const resource of hasPods ? [resources.pods] : state.objects.resources()) {
    for (const object of list(state, resource, namespace)) {
      const op = deletion(resource, object, { nowWallMs });
      if (op !== null) yield op;
    }
  }
}

function leave(namespace: Namespace): Reconciliation {
  const finalizers = (namespace.spec?.finalizers ?? []).filter((name) => name !== ownFinalizer);
  const free = finalizers.length === 0 && (namespace.metadata.finalizers?.length ?? 0) === 0;
  if (free) return { steps: [{ ops: [deleteOp(resources.namespaces, namespace)] }] };
  if (finalizers.length === (namespace.spec?.finalizers ?? []).length) return nothing;
  const next: Namespace = { ...namespace, spec: { ...namespace.spec, finalizers } };
  return { steps: [{ ops: [updateOp(resources.namespaces, namespace, next)] }] };
}

function remaining(
  namespace: Namespace, content: readonly { readonly key: ObjectKey; readonly object: KubeObject }[],
  context: ReconcileContext,
): readonly Condition[] {
  const counts = new Map<string, number>(), finalizers = new Map<string, number>();
  for (const { key, object } of content) {
    const [group = '', plural = ''] = splitKey(key).resource.split('/');
    count(counts, `${plural}.${group === 'core' ? '' : group}`);
    for (const name of object.metadata.finalizers ?? []) count(finalizers, name);
  }
  const told = (map: ReadonlyMap<string, number>, what: string): string =>
    [...map.keys()].sort().map((name) => `${name} ${what} ${map.get(name)} resource instances`).join(', ');
  const now = rfc3339(context.nowWallMs);
  const healthy = withCondition(namespace.status?.conditions, {
    type: 'NamespaceDeletionContentFailure', status: 'False', reason: 'ContentDeleted',
    message: 'All content successfully deleted, may be waiting on finalization',
  }, now);
  const first = withCondition(healthy, {
    type: 'NamespaceContentRemaining', status: 'True', reason: 'SomeResourcesRemain',
    message: `Some resources are remaining: ${told(counts, 'has')}`,
  }, now);
  return withCondition(first, finalizers.size === 0
    ? { type: 'NamespaceFinalizersRemaining', status: 'False', reason: 'ContentHasNoFinalizers',
        message: 'All content-preserving finalizers finished' }
    : { type: 'NamespaceFinalizersRemaining', status: 'True', reason: 'SomeFinalizersRemain',
        message: `Some content in the namespace has finalizers remaining: ${told(finalizers, 'in')}` }, now);
}

function count(map: Map<string, number>, name: string): void { map.set(name, (map.get(name) ?? 0) + 1); }
