// Shows a controller's operation to admission webhooks and policies, so that a rule against deleting or changing
// an object also holds against the garbage collector, a namespace's deletion and the workload controllers.

import { splitKey } from '../../ids.ts';
import type { ResourceName } from '../../ids.ts';
import { limits } from '../../limits.ts';
import type { Op } from '../../objects/commands.ts';
import { at, withAt } from '../../objects/fields.ts';
import { controllerOf, resources } from '../../objects/objects.ts';
import { storage } from '../../objects/kinds/storage.ts';
import type { KubeObject } from '../../objects/types.ts';
import { workloads } from '../../objects/kinds/workloads.ts';
import { remembered } from '../../protocol/call.ts';
import type { ApiContext } from '../../protocol/request.ts';
import { forbidden, invalid, isProblem, problem } from '../../protocol/status.ts';
import type { Problem } from '../../protocol/status.ts';
import { sameObject } from '../../state/same.ts';
import type { State } from '../../state/state.ts';
import { admission, mutate, validate } from '../admission/chain.ts';
import { internalWriting, userNamed } from '../admission/own.ts';
import { policyResources } from '../admission/policies.ts';
import { webhookResources } from '../admission/webhooks.ts';
import { conversionsOf, goOn } from '../custom/conversion.ts';
import type { Writing } from '../model/writing.ts';
import { storedForm, viewOf } from '../output/storage.ts';
import { scaleWarnings } from '../verbs/subresources.ts';
import { updatedMetadata, validateMetadata, withGeneration } from '../write/metadata.ts';
import { marksForDeletion, resourceFor, subresourceOf } from './write.ts';
import type { Author } from './write.ts';
import { fieldErrors } from '../write/field-errors.ts';

const ruleResources: readonly ResourceName[] = [
  ...Object.values(webhookResources),
  policyResources.validatingBindings,
  policyResources.mutatingBindings,
];

/** False in a cluster without webhooks and policies, where `admitOp` has nothing to do. */
export const hasAdmissionRules = (state: State): boolean =>
  ruleResources.some((resource) => state.objects.count(resource) > 0);

/** Their controllers admit them with `admitOwn`, because what else they write depends on the result. */
const admittedOnCreation: readonly ResourceName[] = [resources.pods, resources.jobs, storage.claims];

/** The operation to submit, or a refusal. `old` is the object that the operation was computed from. */
export function admitOp(
  state: State,
  op: Op,
  old: KubeObject | null,
  author: Author,
  context: ApiContext,
): Op | Problem {
  if (author.user === undefined) return op;
  if (op.op === 'create' && admittedOnCreation.includes(splitKey(op.key).resource)) return op;
  const subject = op.op === 'create' ? op.object : old;
  const resource = subject === null ? null : resourceFor(state, op, subject);
  if (subject === null || resource === null) return op;
  const writing = internalWriting(state, resource, subject, userNamed(author.user), context);
  return converting(writing, (each) => {
    if (op.op === 'create') return admitCreation(each, op);
    if (op.op === 'update' && !marksForDeletion(subject, op.object)) return admitUpdate(each, op, subject, author);
    if (op.op === 'delete' && isFinalizing(subject)) return admitFinalization(each, op, subject, author);
    return deletionProblem(each, subject, author) ?? op;
  });
}

/** Repeats `admit` until the conversion webhook, if the kind has one, has converted what it needs. */
function converting(writing: Writing, admit: (writing: Writing) => Op | Problem): Op | Problem {
  const { state, context, route } = writing,
    conversions = conversionsOf(route.resource, state);
  if (conversions === null) return admit(writing);
  const draws = remembered(context),
    scoped = { ...route, resource: conversions.resource(route.resource) };
  for (let round = 0; round < limits.conversionRoundsMax; round++) {
    const again = draws.again(),
      result = admit({ ...writing, route: scoped, context: again });
    const wanted = conversions.missing(context.answers, again.uid);
    if (wanted !== goOn) return wanted ?? result;
  }
  return problem(500, '', 'the object needs too many conversions');
}

const asRequest = (writing: Writing, method: string, subresource = ''): Writing => ({
  ...writing,
  request: { ...writing.request, method },
  route: { ...writing.route, subresource },
});

/** An owner finds its revisions by these fields. If admission changed them, it would create new ones without end. */
const identifyingFields: ReadonlyMap<ResourceName, string> = new Map([
  [resources.replicaSets, 'spec.template'],
  [workloads.revisions, 'data'],
]);

function withIdentity(writing: Writing, admitted: KubeObject, given: KubeObject): KubeObject {
  const path = controllerOf(given) === null ? undefined : identifyingFields.get(writing.route.resourceName);
  return path === undefined ? admitted : withAt(admitted, path, at(given, path));
}

function admitCreation(writing: Writing, op: Op & { op: 'create' }): Op | Problem {
  const admitted = mutate(admission(writing, { operation: 'CREATE', object: op.object, old: null, dryRun: false }), []);
  if (isProblem(admitted)) return admitted;
  if (admitted.object === op.object) return validate(admitted.write, []) ?? op;
  const object = withIdentity(writing, admitted.object, op.object);
  return invalidity(writing, object, null) ?? validate({ ...admitted.write, object }, []) ?? { ...op, object };
}

function admitUpdate(base: Writing, op: Op & { op: 'update' }, stored: KubeObject, author: Author): Op | Problem {
  const { resource } = base.route,
    subresource = subresourceOf(author, op, resource, stored, op.object);
  const writing = asRequest(base, 'PUT', subresource);
  const old = viewOf(resource, stored),
    given = viewOf(resource, op.object);
  if (subresource === 'scale') {
    const verdict = scaleWarnings(writing, old, given, false);
    return isProblem(verdict) ? verdict : op;
  }
  const admitted = mutate(admission(writing, { operation: 'UPDATE', object: given, old, dryRun: false }), []);
  if (isProblem(admitted)) return admitted;
  if (admitted.object === given) return validate(admitted.write, []) ?? op;

  const changed = { ...admitted.object, metadata: updatedMetadata(admitted.object.metadata, given.metadata) };
  const whole =
    subresource === 'status' ? resource.prepareStatus(changed, given) : resource.prepareUpdate(changed, given);
  const object = withGeneration(withIdentity(writing, whole, given), given, resource);
  // Without an error, the controller would repeat the write at full speed.
  if (sameObject(withAt(object, 'metadata.generation', 0), withAt(old, 'metadata.generation', 0))) {
    return forbidden(resource, old.metadata.name, 'a mutating webhook or policy reverts this change');
  }
  return (
    invalidity(writing, object, old) ??
    validate({ ...admitted.write, object }, []) ?? { ...op, object: storedForm(resource, object) }
  );
}

/** The object's deletion was admitted before, and this operation removes its last finalizer. */
const isFinalizing = ({ kind, metadata }: KubeObject): boolean =>
  metadata.deletionTimestamp !== undefined && (kind === 'Namespace' || (metadata.finalizers ?? []).length > 0);

function admitFinalization(writing: Writing, op: Op, old: KubeObject, author: Author): Op | Problem {
  const { finalizers, ...metadata } = old.metadata;
  if (finalizers === undefined) return op;
  const update = { ...op, op: 'update', object: { ...old, metadata } } as const;
  const admitted = admitUpdate(writing, update, old, author);
  return admitted === update ? op : admitted;
}

function deletionProblem(writing: Writing, stored: KubeObject, { through }: Author): Problem | null {
  const { name, namespace } = stored.metadata;
  if (through !== 'eviction') {
    const old = viewOf(writing.route.resource, stored);
    return validate(
      admission(asRequest(writing, 'DELETE'), { operation: 'DELETE', object: null, old, dryRun: false, name }),
      [],
    );
  }
  const object = { apiVersion: 'policy/v1', kind: 'Eviction', metadata: { name, namespace } } as KubeObject;
  const kind = { group: 'policy', version: 'v1', kind: 'Eviction' };
  return validate(
    admission(asRequest(writing, 'POST', 'eviction'), { operation: 'CREATE', object, old: null, dryRun: false, kind }),
    [],
  );
}

function invalidity(writing: Writing, object: KubeObject, old: KubeObject | null): Problem | null {
  const { resource, subresource } = writing.route;
  const errors = fieldErrors(writing, object, old, subresource);
  if (isProblem(errors)) return errors;
  const causes = [...validateMetadata(object, old, resource), ...errors];
  return causes.length === 0 ? null : invalid(resource, object.metadata.name, causes);
}
