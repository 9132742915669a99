// The garbage collector: what its owners no longer hold is deleted; an owner deleted in the foreground goes
// after its dependents; an owner that orphans them lets go of them first.
// Source: Kubernetes, "Garbage Collection", "Owners and Dependents", and pkg/controller/garbagecollector.
//
// What always holds: an owner is found by its uid; an object with the same name and another uid is nobody's
// owner. An owner of a kind that Shoal does not serve is left to those who do, and so are its dependents.

import {
  deletion, foregroundFinalizer, orphanFinalizer, withoutFinalizer,
} from '../../../cluster/api/verbs/deletion.ts';
import { resources, updateOp } from '../../../cluster/objects/objects.ts';
import { registryOf } from '../../../cluster/api/routing/registry.ts';
import { nameOfResource } from '../../../cluster/api/routing/route.ts';
import type { KubeObject, OwnerReference } from '../../../cluster/objects/types.ts';
import { objectKey, splitKey } from '../../../cluster/ids.ts';
import type { ObjectKey, ResourceName } from '../../../cluster/ids.ts';
import { limits } from '../../../cluster/limits.ts';
import { dependents, get, inTurn, list } from '../../../cluster/state/query.ts';
import type { State } from '../../../cluster/state/state.ts';
import type { Change, Op } from '../../../cluster/state/types.ts';
import { nothing } from './controller.ts';
import type { ControllerDefinition, Note, ReconcileContext, Reconciliation } from './controller.ts';
import { warningOf } from './steps.ts';
import { hasFinalizer } from '../../../cluster/objects/finalizers.ts';
import { sameContent } from '../../../cluster/canonical.ts';

export const garbageController: ControllerDefinition = {
  name: 'garbage',
  component: 'garbage-collector-controller',
  keysOf: concerned,
  *allKeys(state) { for (const { key, object } of inTurn(state)) yield matters(object) ? key : ''; },
  reconcile: collect,
};

const isMarked = (object: KubeObject): boolean => object.metadata.deletionTimestamp !== undefined;

/** In the foreground: it stays until its dependents are gone. */
const waits = (object: KubeObject): boolean => isMarked(object) && hasFinalizer(object, foregroundFinalizer);

const matters = (object: KubeObject): boolean =>
  (object.metadata.ownerReferences?.length ?? 0) > 0 || (object.metadata.finalizers?.length ?? 0) > 0;

function concerned(state: State, { type, key, object, previous }: Change): readonly string[] {
  if (splitKey(key).resource === resources.events && !matters(object)) return [];
  if (type === 'MODIFIED' && staysOwned(state, object, previous)) return [];
  const keys: string[] = type !== 'DELETED' && matters(object) ? [key] : [];
  const now = type === 'DELETED' || waits(object);
  if (now && (previous === null || type === 'DELETED' || !waits(previous))) {
    for (const dependent of dependents(state, object.metadata.uid)) keys.push(dependent.key);
  }
  // An owner in the foreground waits for this one.
  if (type === 'ADDED') return keys;
  for (const reference of previous?.metadata.ownerReferences ?? []) {
    const owner = ownerKey(state, reference, object);
    if (owner !== null) keys.push(owner);
  }
  return keys;
}

/** True for most updates, such as those of a pod's status, which leave nothing to collect. */
function staysOwned(state: State, object: KubeObject, previous: KubeObject | null): boolean {
  const owners = object.metadata.ownerReferences;
  if (!sameContent(owners, previous?.metadata.ownerReferences)) return false;
  // Without finalizers, a marked object waits only for its grace period, and its owners for its removal.
  if (isMarked(object)) return [object, previous].every((each) => (each?.metadata.finalizers?.length ?? 0) === 0);
  return (owners ?? []).every((owner) => standing(state, owner, object) === 'solid');
}

export function ownerKey(state: State, reference: OwnerReference, dependent: KubeObject): ObjectKey | null {
  const resource = registryOf(state).byKind(reference.apiVersion, reference.kind);
  if (resource === null) return null;
  const namespace = resource.namespaced ? dependent.metadata.namespace ?? '' : '';
  // What is in no namespace can't say in which one its owner is.
  if (resource.namespaced && namespace === '') return null;
  return objectKey(nameOfResource(resource), namespace, reference.name);
}

export function collect(state: State, key: string, context: ReconcileContext): Reconciliation {
  const object = get<KubeObject>(state, key as ObjectKey);
  if (object === null) return nothing;
  const { resource } = splitKey(key as ObjectKey);
  if (isMarked(object) && hasFinalizer(object, orphanFinalizer)) return orphan(state, resource, object);
  if (waits(object)) return serveForeground(state, resource, object);
  if (isMarked(object)) return nothing;
  return { ...judge(state, resource, object, context), notes: misplacedOwnerNotes(state, object) };
}

/** Lets go of every dependent, then of the object. */
function orphan(state: State, resource: ResourceName, object: KubeObject): Reconciliation {
  const ops = dependents(state, object.metadata.uid).slice(0, limits.collectedPerCommand)
    .map(({ key, object: dependent }) => updateOp(splitKey(key).resource, dependent,
      withoutOwners(dependent, (owner) => owner.uid !== object.metadata.uid)));
  if (ops.length > 0) return { steps: [{ ops }] };
  const last = withoutFinalizer(resource, object, orphanFinalizer);
  return last === null ? nothing : { steps: [{ ops: [last] }] };
}

/** Goes after the dependents that block it; each of them was told, and decides for itself. */
function serveForeground(state: State, resource: ResourceName, object: KubeObject): Reconciliation {
  // A dependent that itself waits for this object closes a cycle. Waiting for it would deadlock.
  const above = waitingOwners(state, object);
  const isBlocked = dependents(state, object.metadata.uid).some(({ object: { metadata } }) =>
    !above.has(metadata.uid) && metadata.ownerReferences?.some(({ uid, blockOwnerDeletion }) =>
      uid === object.metadata.uid && blockOwnerDeletion === true));
  const last = isBlocked ? null : withoutFinalizer(resource, object, foregroundFinalizer);
  return last === null ? nothing : { steps: [{ ops: [last] }] };
}

/** The object and the owners whose foreground deletion it blocks, directly or not, by uid. */
function waitingOwners(state: State, object: KubeObject): ReadonlyMap<string, KubeObject> {
  const found = new Map([[object.metadata.uid, object]]);
  for (const dependent of found.values()) {
    for (const reference of dependent.metadata.ownerReferences ?? []) {
      const key = reference.blockOwnerDeletion === true ? ownerKey(state, reference, dependent) : null;
      const owner = key === null ? null : get(state, key);
      if (owner?.metadata.uid === reference.uid && waits(owner)) found.set(reference.uid, owner);
    }
  }
  return found;
}

type Standing = 'solid' | 'dangling' | 'waiting' | 'unknown';

function standing(state: State, reference: OwnerReference, dependent: KubeObject): Standing {
  const key = ownerKey(state, reference, dependent);
  if (key === null) return 'unknown';
  const owner = get<KubeObject>(state, key);
  if (owner === null || owner.metadata.uid !== reference.uid) return 'dangling';
  return waits(owner) ? 'waiting' : 'solid';
}

/** With a solid owner the object stays and forgets the others; with none it goes. */
function judge(
  state: State,
  resource: ResourceName,
  object: KubeObject,
  context: ReconcileContext,
): Reconciliation {
  const owners = object.metadata.ownerReferences ?? [];
  if (owners.length === 0 || isMarked(object)) return nothing;
  const standings = owners.map((owner) => standing(state, owner, object));
  if (standings.includes('unknown')) return nothing;
  if (standings.includes('solid')) {
    if (standings.every((one) => one === 'solid')) return nothing;
    const kept = withoutOwners(object, (_, at) => standings[at] === 'solid');
    return { steps: [{ ops: [updateOp(resource, object, kept)] }] };
  }
  // A dependent with dependents of its own passes the foreground on, else they would outlive the owner.
  const foreground =
    (standings.includes('waiting') && dependents(state, object.metadata.uid).length > 0) ||
    hasFinalizer(object, foregroundFinalizer);
  const propagation = foreground ? 'Foreground' : null;
  const op: Op | null = deletion(resource, object, { nowWallMs: context.nowWallMs, propagation });
  const refused = warningOf(object, 'FailedDelete', 'Its owner is gone, but it cannot be deleted: ');
  return op === null ? nothing : { steps: [{ ops: [op], refused }] };
}

/** Warns of owners that exist, but in another namespace, or in any namespace if the object has none. */
function misplacedOwnerNotes(state: State, object: KubeObject): readonly Note[] {
  const { namespace = '', ownerReferences = [] } = object.metadata;
  return ownerReferences.flatMap(({ apiVersion, kind, name, uid }) => {
    const resource = registryOf(state).byKind(apiVersion, kind);
    if (resource?.namespaced !== true) return [];
    const isAt = (place: string): boolean => get(state, objectKey(nameOfResource(resource), place, name))?.metadata.uid === uid;
    const isMisplaced = namespace === ''
      || (!isAt(namespace) && list(state, resources.namespaces).some(({ metadata }) => isAt(metadata.name)));
    const owner = `[${apiVersion}/${kind}, namespace: ${namespace}, name: ${name}, uid: ${uid}]`;
    return isMisplaced ? warningOf(object, 'OwnerRefInvalidNamespace', `ownerRef ${owner} does not exist in namespace "${namespace}"`) : [];
  });
}

function withoutOwners<T extends KubeObject>(
  object: T,
  keep: (owner: OwnerReference, at: number) => boolean,
): T {
  const { ownerReferences = [], ...metadata } = object.metadata;
  const kept = ownerReferences.filter(keep);
  return { ...object, metadata: kept.length === 0 ? metadata : { ...metadata, ownerReferences: kept } };
}
