// Who belongs to whom: a controller adopts what its selector matches and nobody controls, and lets go of what
// it no longer matches. Source: Kubernetes' ControllerRefManager.
// What always holds: only the owner's uid counts, so a namesake that came later owns nothing; and an owner
// that is being deleted neither adopts nor releases.

import { objectKey, splitKey } from '../../../cluster/ids.ts';
import type { ResourceName } from '../../../cluster/ids.ts';
import { freed } from '../../../cluster/api/verbs/deletion.ts';
import { controllerOf, keyOf, ownerReference, resources, updateOp } from '../../../cluster/objects/objects.ts';
import { matchesSelector } from '../../../cluster/objects/selector.ts';
import type { KubeObject, LabelSelector } from '../../../cluster/objects/types.ts';
import { list } from '../../../cluster/state/query.ts';
import type { State } from '../../../cluster/state/state.ts';
import type { Change, Op } from '../../../cluster/state/types.ts';

/** `own`: what is controlled and matches. `ops`: adoptions and releases to be written first. */
export interface Claim<T> { readonly own: readonly T[]; readonly ops: readonly Op[] }

/** `finalizer`: what the owner holds its own with; it comes with the owner, and goes with it. */
export function claim<T extends KubeObject>(
  owner: KubeObject, selector: LabelSelector, candidates: readonly T[], resource: ResourceName,
  finalizer?: string,
): Claim<T> {
  const own: T[] = [], ops: Op[] = [];
  const leaving = owner.metadata.deletionTimestamp !== undefined;
  for (const object of candidates) {
    const controller = controllerOf(object);
    if (controller !== null && controller.uid !== owner.metadata.uid) continue;
    const matches = matchesSelector(selector, object.metadata.labels);
    if (controller !== null && matches) own.push(object);
    else if (leaving || matches === (controller !== null) || object.metadata.deletionTimestamp !== undefined)
      continue;
    else {
      const next = matches ? adopted(object, owner) : released(object, owner);
      const hold = matches ? heldBy : freed;
      ops.push(updateOp(resource, object, finalizer === undefined ? next : hold(next, finalizer)));
    }
  }
  return { own, ops };
}

function adopted<T extends KubeObject>(object: T, owner: KubeObject): T {
  const others = (object.metadata.ownerReferences ?? []).filter(({ uid }) => uid !== owner.metadata.uid);
  return { ...object, metadata: { ...object.metadata, ownerReferences: [...others, ownerReference(owner)] } };
}

function released<T extends KubeObject>(object: T, owner: KubeObject): T {
  const { ownerReferences = [], ...metadata } = object.metadata;
  const others = ownerReferences.filter(({ uid }) => uid !== owner.metadata.uid);
  return { ...object, metadata: others.length === 0 ? metadata : { ...metadata, ownerReferences: others } };
}

function heldBy<T extends KubeObject>(object: T, finalizer: string): T {
  const { metadata } = freed(object, finalizer);
  return { ...object, metadata: { ...metadata, finalizers: [...metadata.finalizers ?? [], finalizer] } };
}

interface Selecting extends KubeObject { readonly spec: { readonly selector: LabelSelector } }

/** A ReplicationController's selector is a plain map of labels. */
export const selectorOf = ({ kind, spec: { selector } }: Selecting): LabelSelector =>
  kind === 'ReplicationController' ? { matchLabels: selector as Record<string, string> } : selector;

/** The keys of the owners of one kind that a change concerns: of their own, or of a pod that is theirs. */
export function ownersOf(
  state: State, { key, object, previous }: Change, owners: ResourceName, kind: string,
): readonly string[] {
  const { resource, namespace } = splitKey(key);
  if (resource === owners) return [key];
  if (resource !== resources.pods) return [];
  const owned = [object, previous].flatMap((pod) => {
    const owner = pod === null ? null : controllerOf(pod);
    return owner?.kind === kind ? [objectKey(owners, namespace, owner.name)] : [];
  });
  if (controllerOf(object) !== null) return [...new Set(owned)];
  // An orphan: whoever's selector matches may adopt it.
  const adopters = list<Selecting>(state, owners, namespace)
    .filter((owner) => matchesSelector(selectorOf(owner), object.metadata.labels))
    .map((owner) => keyOf(owners, owner));
  return [...new Set([...owned, ...adopters])];
}
