// A StatefulSet's claims. The retention policy works through owner references: a claim that must go with the set
// or with a scaled-down pod names it as its owner, and the garbage collector does the rest.

import { sameContent } from '../../../../cluster/canonical.ts';
import type { Op } from '../../../../cluster/objects/commands.ts';
import { isDeleting } from '../../../../cluster/objects/finalizers.ts';
import { controllerOf, ownerReference, updateOp } from '../../../../cluster/objects/objects.ts';
import { claimKey, storage } from '../../../../cluster/objects/kinds/storage.ts';
import type { OwnerReference, Pod } from '../../../../cluster/objects/types.ts';
import type { ClaimTemplate, StatefulSet } from '../../../../cluster/objects/kinds/workloads.ts';
import { begunWith, get } from '../../../../cluster/state/query.ts';
import type { State } from '../../../../cluster/state/state.ts';
import { claimPrefix, isWanted, ordinalAfter, podName } from './identity.ts';
import type { PodsByOrdinal } from './plan.ts';

export interface ClaimsOfPod {
  readonly missing: readonly ClaimTemplate[];
  /** A claim of the previous pod is being deleted, so a new pod must wait for a fresh one. */
  readonly stale: boolean;
}

export function claimsOfOrdinal(state: State, set: StatefulSet, ordinal: number): ClaimsOfPod {
  const { namespace = '' } = set.metadata;
  const missing: ClaimTemplate[] = [];
  let stale = false;
  for (const template of set.spec.volumeClaimTemplates ?? []) {
    const name = `${claimPrefix(set, template)}${ordinal}`;
    const stored = get(state, claimKey(namespace, name));
    if (stored !== null) {
      const owner = controllerOf(stored);
      stale ||= isDeleting(stored) || (owner?.kind === 'Pod' && owner.name === podName(set, ordinal));
      continue;
    }
    const labels = { ...template.metadata?.labels, ...set.spec.selector.matchLabels };
    const owners = deletesWithSet(set) ? { ownerReferences: [ownerReference(set)] } : {};
    const annotations = template.metadata?.annotations ?? {};
    const finalizers = template.metadata?.finalizers ?? [];
    missing.push({ metadata: { name, labels, annotations, finalizers, ...owners }, spec: template.spec });
  }
  return { missing, stale };
}

const deletesWithSet = (set: StatefulSet): boolean =>
  set.spec.persistentVolumeClaimRetentionPolicy?.whenDeleted === 'Delete';

/** Updates that bring the owners of the set's claims in line with its retention policy. */
export function retentionOps(state: State, set: StatefulSet, pods: PodsByOrdinal): readonly Op[] {
  const ops: Op[] = [];
  for (const template of set.spec.volumeClaimTemplates ?? []) {
    const prefix = claimPrefix(set, template);
    for (const stored of begunWith(state, storage.claims, set.metadata.namespace ?? '', prefix)) {
      const ordinal = ordinalAfter(prefix, stored.metadata.name);
      if (ordinal === null || isDeleting(stored)) continue;
      const { ownerReferences = [], ...metadata } = stored.metadata;
      const owners = wantedOwners(set, ordinal, pods.get(ordinal), ownerReferences);
      if (sameContent(owners, ownerReferences)) continue;
      const next = owners.length === 0 ? metadata : { ...metadata, ownerReferences: owners };
      ops.push(updateOp(storage.claims, stored, { ...stored, metadata: next }));
    }
  }
  return ops;
}

function wantedOwners(
  set: StatefulSet,
  ordinal: number,
  pod: Pod | undefined,
  owners: readonly OwnerReference[],
): readonly OwnerReference[] {
  const others = owners.filter((owner) => owner.uid !== set.metadata.uid && owner.uid !== pod?.metadata.uid);
  if (others.some((owner) => owner.controller === true)) return others;
  // Without a pod, only its name links the claim to this set: enough to keep it, not to mark it for deletion.
  if (pod === undefined) return deletesWithSet(set) ? owners : others;
  if (!isWanted(set, ordinal) && set.spec.persistentVolumeClaimRetentionPolicy?.whenScaled === 'Delete') {
    return [...others, ownerReference(pod)];
  }
  return deletesWithSet(set) ? [...others, ownerReference(set)] : others;
}
