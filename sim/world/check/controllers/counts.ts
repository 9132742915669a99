// The oracle of what controllers count: whoever says that a pod is ready, in a ReplicaSet's status, in a
// disruption budget or as an endpoint, had seen it ready and not on its way out. Judged from the committed
// history.

import type { PodDisruptionBudget } from '../../../../cluster/api/verbs/budget.ts';
import { controllerOf, resources, serviceNameLabel } from '../../../../cluster/objects/objects.ts';
import { matchesSelector } from '../../../../cluster/objects/selector.ts';
import type { EndpointSlice, KubeObject, Pod, ReplicaSet, Service } from '../../../../cluster/objects/types.ts';
import { splitKey } from '../../../../cluster/ids.ts';
import type { Change } from '../../../../cluster/state/types.ts';
import type { Report } from '../oracle.ts';
import { isWell } from '../facts/phases.ts';

export interface CountsOracle {
  /** `seen`: up to which revision the leader's actors had seen everything; null: no command of theirs. */
  applied(seen: number | null, changes: readonly Change[]): void;
}

interface Known {
  readonly pod: Pod;
  /** The revision at which it was well last; Infinity: it is. */
  readonly wellUntil: number;
}

export function createCountsOracle(report: Report): CountsOracle {
  /** By namespace, then uid. */
  const pods = new Map<string, Map<string, Known>>();

  /** Services that have published addresses which aren't ready, by namespace and name. */
  const publishing = new Set<string>();

  function note({ type, key, object, revision }: Change): void {
    const { namespace } = splitKey(key), pod = object as Pod, { uid } = pod.metadata;
    const near = pods.get(namespace) ?? new Map<string, Known>(), known = near.get(uid);
    pods.set(namespace, near);
    const before = known?.wellUntil ?? -1;
    const wellUntil = type !== 'DELETED' && isWell(pod) ? Infinity : before === Infinity ? revision : before;
    near.set(uid, { pod, wellUntil });
  }

  /** How many of these were well at some time since. */
  function wellSince(seen: number, namespace: string, is: (pod: Pod) => boolean): number {
    let count = 0;
    for (const { pod, wellUntil } of pods.get(namespace)?.values() ?? []) {
      if (wellUntil > seen && is(pod)) count += 1;
    }
    return count;
  }

  function checkCount(seen: number, { key, object, revision }: Change, claimed: number, most: number): void {
    if (claimed <= most) return;
    report('counted-as-is', `${key} (${object.metadata.uid}) reported ${claimed} ready pods at revision ${revision}, `
      + `but at most ${most} were ready since revision ${seen}`);
  }

  function checkEndpoints(seen: number, { key, object, revision }: Change): void {
    const { namespace } = splitKey(key), known = pods.get(namespace);
    if (publishing.has(`${namespace}/${object.metadata.labels?.[serviceNameLabel]}`)) return;
    for (const { conditions, targetRef, addresses } of (object as EndpointSlice).endpoints ?? []) {
      if (conditions?.ready !== true || targetRef?.uid === undefined) continue;
      const pod = known?.get(targetRef.uid);
      if (pod !== undefined && pod.wellUntil > seen) continue;
      report('counted-as-is', `${key} listed ${addresses[0]} of pod ${targetRef.name} as ready at revision `
        + `${revision}, but that pod was not ready at any time since revision ${seen}`);
    }
  }

  return {
    applied(seen, changes) {
      for (const { object } of changes) {
        const { namespace, name } = object.metadata;
        if (object.kind === 'Service' && (object as Service).spec.publishNotReadyAddresses) {
          publishing.add(`${namespace}/${name}`);
        }
      }
      for (const change of changes) {
        const { resource, namespace } = splitKey(change.key);
        if (resource === resources.pods) note(change);
        if (seen === null || change.type === 'DELETED') continue;
        if (resource === resources.endpointSlices) checkEndpoints(seen, change);
        const claimed = claimedBy(change.object), before = change.previous;
        // What was said before may be written down again for another reason.
        if (claimed === 0 || (before !== null && claimed === claimedBy(before))) continue;
        if (resource === resources.replicaSets) {
          const { uid } = change.object.metadata;
          const own = wellSince(seen, namespace, (pod) => controllerOf(pod)?.uid === uid);
          checkCount(seen, change, claimed, own);
        } else if (resource === resources.podDisruptionBudgets) {
          const { selector } = (change.object as PodDisruptionBudget).spec ?? {};
          const near = wellSince(seen, namespace, (pod) => matchesSelector(selector, pod.metadata.labels));
          checkCount(seen, change, claimed, near);
        }
      }
    },
  };
}

/** How many pods are ready by what a ReplicaSet or a budget says. */
function claimedBy(object: KubeObject): number {
  const { currentHealthy = 0 } = (object as PodDisruptionBudget).status ?? {};
  return (object as ReplicaSet).status?.readyReplicas ?? currentHealthy;
}
