// The APIServices of what the cluster serves itself: one for each group-version, made and removed with the
// CustomResourceDefinitions.
//
// What always holds: one that somebody made is left alone, and so is a built-in one that somebody has another
// server for, as metrics-server; of the others, what somebody deletes or changes comes back. Those of a new
// cluster are one command.
// Source: kube-aggregator pkg/controllers/autoregister; Kubernetes, crdregistration.

import { isBuiltIn, priorityOf } from '../../../cluster/api/aggregation/priorities.ts';
import {
  apiServices, isAggregated, localCondition, managedLabel, registrationGroup,
} from '../../../cluster/api/resources/apiservices.ts';
import type { ApiService } from '../../../cluster/api/resources/apiservices.ts';
import { createOp, deleteOp, newborn, updateOp } from '../../../cluster/objects/objects.ts';
import { definitions, registryOf } from '../../../cluster/api/routing/registry.ts';
import type { GroupVersion } from '../../../cluster/api/routing/registry.ts';
import { sameJson } from '../../../cluster/api/resources/shared/validate.ts';
import { rfc3339 } from '../../../cluster/objects/values/time.ts';
import { splitKey } from '../../../cluster/ids.ts';
import { limits } from '../../../cluster/limits.ts';
import { list } from '../../../cluster/state/query.ts';
import type { State } from '../../../cluster/state/state.ts';
import type { Op } from '../../../cluster/state/types.ts';
import { nothing } from './controller.ts';
import type { ControllerDefinition, ReconcileContext, Reconciliation } from './controller.ts';
import { unguarded } from './culprits.ts';

const theKey = 'apiservices/local';

export const apiServicesController: ControllerDefinition = {
  name: 'apiservices',
  component: 'autoregister-controller',
  keysOf: (_, { key }) => {
    const { resource } = splitKey(key);
    return resource === definitions || resource === apiServices ? [theKey] : [];
  },
  allKeys: () => [theKey],
  reconcile: register,
};

/** Once when the cluster begins, or for as long as there is a definition. */
type Managed = 'onstart' | 'true';

interface Wanted { readonly name: string; readonly managed: Managed; readonly spec: ApiService['spec'] }

export function localServices(state: State): readonly Wanted[] {
  return registryOf(state).groupVersions().filter(({ group }) => group !== registrationGroup).map(wantedFor);
}

function wantedFor({ group, version }: GroupVersion): Wanted {
  const { group: groupPriorityMinimum, version: versionPriority } = priorityOf(group, version);
  return {
    name: `${version}.${group}`, managed: isBuiltIn(group, version) ? 'onstart' : 'true',
    spec: { ...group === '' ? {} : { group }, version, groupPriorityMinimum, versionPriority },
  };
}

function register(state: State, _: string, context: ReconcileContext): Reconciliation {
  const wanted = localServices(state), all = list<ApiService>(state, apiServices), ops: Op[] = [];
  const stored = new Map(all.map((one) => [one.metadata.name, one] as const));
  const isOurs = (one: ApiService): boolean =>
    (context.each ?? unguarded).attempt(apiServices, one, () => !isTheirs(one)) === true;
  for (const each of wanted) {
    const found = stored.get(each.name);
    if (found === undefined) ops.push(createOp(apiServices, newService(each, context)));
    else if (isOurs(found) && !sameJson(found.spec, each.spec)) {
      ops.push(updateOp(apiServices, found, { ...found, spec: each.spec }));
    }
  }
  const names = new Set(wanted.map(({ name }) => name));
  for (const one of all) {
    if (!names.has(one.metadata.name) && isOurs(one)) ops.push(deleteOp(apiServices, one));
  }
  // When these are written it looks again.
  return ops.length === 0 ? nothing : { steps: [{ ops: ops.slice(0, limits.collectedPerCommand) }] };
}

function isTheirs(one: ApiService): boolean {
  const managed = one.metadata.labels?.[managedLabel];
  return managed === 'onstart' ? isAggregated(one) : managed !== 'true';
}

function newService({ name, managed, spec }: Wanted, { newUid, nowWallMs }: ReconcileContext): ApiService {
  return newborn({
    apiVersion: `${registrationGroup}/v1`, kind: 'APIService',
    metadata: { name, labels: { [managedLabel]: managed } }, spec,
    status: { conditions: [localCondition(rfc3339(nowWallMs))] },
  }, { uid: newUid(), nowWallMs });
}
