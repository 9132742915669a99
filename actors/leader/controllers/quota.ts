// The quota controller: puts a quota's limits in force by counting what there is, and counts anew where only
// time tells what counts.
//
// What is made, changed or taken away is charged where the log is applied, at the same revision; what is left
// to count is a quota that is new or whose limits changed, pods that took their time to go, and, every few
// minutes, everything, in case somebody wrote into a status.
// What always holds: a count is written only if the quota was not charged since it was counted, so that
// nothing that was made meanwhile is lost. A count that takes long is done in slices.
// Source: Kubernetes, "Resource Quotas", pkg/controller/resourcequota, pkg/quota/v1/evaluator/core/pods.go
// (QuotaV1Pod).

import { sameContent } from '../../../cluster/canonical.ts';
import { splitKey } from '../../../cluster/ids.ts';
import type { ObjectKey, ResourceName } from '../../../cluster/ids.ts';
import { limits } from '../../../cluster/limits.ts';
import { keyOf, resources, updateOp } from '../../../cluster/objects/objects.ts';
import {
  addTo, amountsOf, listOf, sameAmounts, sortedNames, times, zero,
} from '../../../cluster/objects/quota/amounts.ts';
import type { Amounts } from '../../../cluster/objects/quota/amounts.ts';
import { fits, givesBack, scopesOf } from '../../../cluster/objects/quota/ledger.ts';
import type { ResourceQuota } from '../../../cluster/objects/quota/ledger.ts';
import { usesAlike } from '../../../cluster/objects/quota/pods.ts';
import { countedBy, isCounted, usageOf } from '../../../cluster/objects/quota/usage.ts';
import type { Quantity } from '../../../cluster/objects/quantity.ts';
import type { KubeObject, Pod } from '../../../cluster/objects/types.ts';
import { get, list } from '../../../cluster/state/query.ts';
import { quotasIn } from '../../../cluster/state/quota.ts';
import type { State } from '../../../cluster/state/state.ts';
import type { Change } from '../../../cluster/state/types.ts';
import { nothing } from './controller.ts';
import type { ControllerDefinition, ReconcileContext, Reconciliation } from './controller.ts';
import { createTallies } from './quota-tallies.ts';
import type { Tallies } from './quota-tallies.ts';

export function createQuotaController(): ControllerDefinition {
  const tallies = createTallies();
  return {
    name: 'resourcequota',
    component: 'resourcequota-controller',
    isPaced: true,
    keysOf(state, change) {
      const { resource, namespace } = splitKey(change.key);
      tallies.changed(state, change.key);
      if (resource === resources.resourceQuotas && change.type === 'DELETED') tallies.forget(namespace);
      return toCount(state, change);
    },
    allKeys: (state) => list(state, resources.resourceQuotas).map(keyOfQuota),
    reconcile: (state, key, context) => countQuota(state, key, context, tallies),
  };
}

const keyOfQuota = (quota: KubeObject): ObjectKey => keyOf(resources.resourceQuotas, quota);

function toCount(state: State, { key, type, object, previous }: Change): readonly string[] {
  const { resource, namespace } = splitKey(key);
  if (resource === resources.resourceQuotas) {
    if (type === 'DELETED') return [];
    const now = object as ResourceQuota, old = previous as ResourceQuota | null;
    const same = old !== null && sameContent(old.spec, now.spec);
    return same && sameContent(now.spec?.hard, now.status?.hard) ? [] : [key];
  }
  if (resource !== resources.pods || previous === null) return [];
  const now = type === 'DELETED' ? null : object;
  if (givesBack({ resource, before: previous, now })) return [];
  if (now !== null && usesAlike(previous as Pod, now as Pod)) return [];
  if (now !== null && usageOf(resource, now).text === usageOf(resource, previous).text) return [];
  return quotasIn(state, namespace)
    .filter((quota) => Object.keys(quota.status?.hard ?? {}).some((name) => isCounted(resource, name)))
    .map(keyOfQuota);
}

/** Without `tallies`, it reads every object. */
export function countQuota(
  state: State, key: string, context: ReconcileContext, tallies: Tallies = createTallies(),
): Reconciliation {
  const quota = get<ResourceQuota>(state, key as ObjectKey);
  if (quota === null) return nothing;
  const hard = quota.spec?.hard ?? {}, limited = amountsOf(hard);
  const used = usedOf(state, quota, sortedNames(limited), context.nowWallMs, tallies);
  if (used === null) return { steps: [], requeueAfterMs: 1 };
  const known = amountsOf(quota.status?.used), inForce = amountsOf(quota.status?.hard);
  const counted = quota.status?.used !== undefined && quota.status.hard !== undefined;
  if (counted && sameAmounts(inForce, limited) && sameAmounts(known, used)) {
    return { steps: [], requeueAfterMs: limits.quotaResyncMs };
  }
  const next = { ...quota, status: { hard, used: listOf(used) } };
  return { steps: [{ ops: [updateOp(resources.resourceQuotas, quota, next)] }] };
}

/** What is used of what is limited, if anything can use it; null: it takes another slice to find out. */
function usedOf(
  state: State, quota: ResourceQuota, names: readonly string[], nowWallMs: number, tallies: Tallies,
): Amounts | null {
  const namespace = quota.metadata.namespace ?? '', scopes = scopesOf(quota);
  const used = new Map<string, Quantity>(), counting = new Set<ResourceName>();
  for (const name of names) {
    const resource = countedBy(name);
    if (resource === null) continue;
    counting.add(resource);
    used.set(name, zero);
  }
  for (const resource of [...counting].sort()) {
    const tally = tallies.count(state, resource, namespace, nowWallMs);
    if (tally === null) return null;
    for (const [usage, count] of tally) {
      if (!fits(scopes, usage)) continue;
      for (const [name, amount] of usage.amounts) {
        if (used.has(name)) addTo(used, name, times(amount, count));
      }
    }
  }
  return used;
}
