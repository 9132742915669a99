// POST pods/NAME/eviction: a pod is deleted, unless a PodDisruptionBudget has none to spare.
//
// What always holds: what is taken from the budget and what becomes of the pod are one command, which is
// refused if either changed since it was looked at. So two peers never give out the same disruption, none is
// lost on a pod that stays, and nobody is evicted for having been unhealthy a moment ago.
// Source: Kubernetes, "API-initiated Eviction", core/pod/storage/eviction.go.

import { objectKey, splitKey, uid } from '../../ids.ts';
import { get } from '../../state/query.ts';
import type { State } from '../../state/state.ts';
import type { Op } from '../../state/types.ts';
import { admission, validate } from '../admission/chain.ts';
import { budgetProblem, budgetsOf, sparesUnhealthy, stillProcessed, withoutOne } from './budget.ts';
import { disrupted, isReady } from '../../objects/conditions.ts';
import { deletion } from './deletion.ts';
import { schemaOf } from '../kinds/schema.ts';
import { metadataOf } from '../write/metadata.ts';
import { resources, updateOp } from '../../objects/objects.ts';
import { respond } from '../output/output.ts';
import { deleteOptions } from './remove.ts';
import type { DeleteOptions } from './remove.ts';
import type { ApiResult } from '../../protocol/request.ts';
import {
  badRequest, conflict, fromRefusal, invalid, isProblem, notFound, problem, problemResponse,
} from '../../protocol/status.ts';
import type { Problem } from '../../protocol/status.ts';
import type { KubeObject, Pod } from '../../objects/types.ts';
import { otherNamespace } from './update.ts';
import { answered, decodeBelow } from '../write/write.ts';
import { isObject } from '../../objects/values/json.ts';
import type { Writing } from '../model/writing.ts';

const schema = schemaOf('io.k8s.api.policy.v1.Eviction');

/** kubectl before 1.22 and the client libraries of its time send the older one. */
const apiVersions = ['policy/v1', 'policy/v1beta1'];

export function evict(writing: Writing): ApiResult | Problem {
  const { route, state, form, context: { nowWallMs } } = writing, { resource, name } = route;
  const wanted = wantedOf(writing);
  if (isProblem(wanted)) return wanted;
  const { options, object } = wanted, write = admission(writing, {
    operation: 'CREATE', object, old: null, dryRun: options.dryRun, name,
    kind: { group: 'policy', version: 'v1', kind: 'Eviction' },
  });
  const refused = validate(write);
  if (refused !== null) return refused;
  const pod = get<Pod>(state, objectKey(route.resourceName, route.namespace, name));
  if (pod === null) return notFound(resource, name);
  const charge = chargeFor(state, pod, nowWallMs);
  if (isProblem(charge)) return charge;
  const differs = preconditionProblem(pod, options);
  if (differs !== null) return differs;
  const ops = [...charge, ...departure(pod, options, nowWallMs)];
  const success = { kind: 'Status', apiVersion: 'v1', metadata: {}, status: 'Success', code: 201 };
  const done = respond(201, JSON.stringify(success), form, [...wanted.warnings, ...write.warnings]);
  if (options.dryRun || ops.length === 0) return answered(done);
  const [taken] = charge;
  return {
    type: 'command', ops,
    pending: {
      render(outcome) {
        if (outcome.ok) return done;
        // The pod or its budget changed or went: all is decided anew.
        const { reason } = outcome.refusal;
        if (reason === 'Conflict' || reason === 'NotFound') return 'retry';
        return problemResponse(fromRefusal(outcome.refusal, resource, name));
      },
      // Many are evicted at a time, as by a drain: whoever is told to wait comes again.
      ...taken === undefined ? {}
        : { beaten: problemResponse(stillProcessed(splitKey(taken.key).name, 1)) },
    },
  };
}

// ── what is asked for ────────────────────────────────────────────────────────────────────────────────────

interface Wanted {
  /** As admission sees it. */
  readonly object: KubeObject;
  readonly options: DeleteOptions;
  readonly warnings: readonly string[];
}

function wantedOf(writing: Writing): Wanted | Problem {
  const { name, namespace } = writing.route;
  const decoded = decodeBelow(writing, schema, 'Eviction', apiVersions);
  if (isProblem(decoded)) return decoded;
  const { value, asked, warnings } = decoded, metadata = metadataOf(value);
  if (![undefined, '', namespace].includes(metadata.namespace)) return otherNamespace();
  if (metadata.name !== name) return badRequest('name in URL does not match name in Eviction object');
  const given = isObject(value['deleteOptions']) ? value['deleteOptions'] : {};
  if (given['ignoreStoreReadErrorWithClusterBreakingPotential'] === true) {
    return invalid({ group: 'policy', resource: 'evictions', kind: 'Eviction' }, name, [{
      reason: 'FieldValueInvalid', field: 'deleteOptions.ignoreStoreReadErrorWithClusterBreakingPotential',
      message: 'Invalid value: true: can not be set for pod eviction, try after removing the option',
    }]);
  }
  const options = deleteOptions(given, asked.dryRun);
  if (isProblem(options)) return options;
  const object = { ...value, apiVersion: 'policy/v1', kind: 'Eviction', metadata } as KubeObject;
  return { object, options, warnings };
}

function preconditionProblem({ metadata }: Pod, { uid: id, resourceVersion }: DeleteOptions): Problem | null {
  const differs = (what: string, wanted: string, found: string, how: string): Problem =>
    conflict({ group: '', resource: 'Pod' }, metadata.name, `the ${what} in the precondition (${wanted}) `
      + `does not match the ${what} in record (${found}). The object might have been ${how}`);
  if (id !== '' && id !== metadata.uid) return differs('UID', id, metadata.uid, 'deleted and then recreated');
  return resourceVersion === '' || resourceVersion === metadata.resourceVersion ? null
    : differs('ResourceVersion', resourceVersion, metadata.resourceVersion, 'modified');
}

// ── what becomes of it ───────────────────────────────────────────────────────────────────────────────────

/** What the pod costs its budget: nothing, where nobody misses it; or why it has to stay. */
export function chargeFor(state: State, pod: Pod, nowWallMs: number): readonly Op[] | Problem {
  const { phase = 'Pending' } = pod.status ?? {}, { name, deletionTimestamp } = pod.metadata;
  if (deletionTimestamp !== undefined || !['Running', 'Unknown'].includes(phase)) return [];
  const [budget, ...others] = budgetsOf(state, pod);
  if (budget === undefined) return [];
  if (others.length > 0) {
    return problem(500, '', 'This pod has more than one PodDisruptionBudget, which the eviction subresource '
      + 'does not support.');
  }
  if (!isReady(pod) && sparesUnhealthy(budget)) return [];
  return budgetProblem(budget)
    ?? [updateOp(resources.podDisruptionBudgets, budget, withoutOne(budget, name, nowWallMs))];
}

/** The pod goes, and says why, also where that is the last that is heard of it. */
function departure(pod: Pod, options: DeleteOptions, nowWallMs: number): readonly Op[] {
  const leaving = disrupted(pod, 'EvictionByEvictionAPI', 'Eviction API: evicting', nowWallMs);
  const { graceSeconds, propagation } = options, tells = updateOp(resources.pods, pod, leaving);
  const op = deletion(resources.pods, leaving, { nowWallMs, graceSeconds, propagation });
  if (op === null) return leaving === pod ? [] : [tells];
  return op.op === 'delete' ? [tells, { ...op, expect: { uid: uid(pod.metadata.uid) } }] : [op];
}
