// An update can move a pod into a quota's scope, as setting `activeDeadlineSeconds` does. Applying the log charges that
// move but never refuses it, and must stay as it is for old logs. So the API refuses it.

import { objectKey } from '../../ids.ts';
import { resources, updateOp } from '../../objects/objects.ts';
import { charge, fits, openLedger, scopesOf } from '../../objects/quota/ledger.ts';
import { usageOf } from '../../objects/quota/usage.ts';
import type { KubeObject } from '../../objects/types.ts';
import { fromRefusal } from '../../protocol/status.ts';
import type { Problem } from '../../protocol/status.ts';
import { levelOf } from '../../state/level.ts';
import { quotasIn } from '../../state/quota.ts';
import { nameOf } from '../../state/refusals.ts';
import type { Op } from '../../state/types.ts';
import type { Writing } from '../model/writing.ts';

/** The operations change nothing. They make the write conflict if another one has used these quotas meanwhile. */
export function enteredQuotaOps({ route, state }: Writing, old: KubeObject, pod: KubeObject): readonly Op[] | Problem {
  const { resourceName: resource, namespace, subresource } = route;
  if (resource !== resources.pods || subresource !== '') return [];
  const isIn = (quota: KubeObject, object: KubeObject): boolean => {
    const usage = usageOf(resource, object);
    return usage !== null && fits(scopesOf(quota), usage);
  };
  const entered = quotasIn(state, namespace).filter((quota) => !isIn(quota, old) && isIn(quota, pod));
  for (const quota of entered) {
    const why = charge(openLedger(quota), { resource, before: null, now: pod }, levelOf(state));
    if (why === null) continue;
    const { name } = pod.metadata;
    const key = objectKey(resource, namespace, name);
    return fromRefusal(
      { reason: 'Forbidden', key, message: `${nameOf(key)} is forbidden: ${why}` },
      route.resource,
      name,
    );
  }
  return entered.map((quota) => updateOp(resources.resourceQuotas, quota, quota));
}
