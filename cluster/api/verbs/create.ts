// create: from a body to a new object with a name, a uid and a time of birth.
// Source: apiserver registry/rest (BeforeCreate), endpoints/handlers/create.go.

import { objectKey } from '../../ids.ts';
import { get } from '../../state/query.ts';
import { quotaRefusal } from '../../state/quota.ts';
import { attributesOf } from '../access/attributes.ts';
import { authorize } from '../access/authorize.ts';
import { escalation } from '../access/escalate.ts';
import { signerProblem } from '../admission/signers.ts';
import { admission, mutate, validate } from '../admission/chain.ts';
import { ownedBy, ownersAfter, sentOwners } from '../apply/owners.ts';
import type { Owning } from '../apply/owners.ts';
import { parseBody } from '../decoding/body.ts';
import { clientMetadata, generatedName, metadataOf, validateMetadata } from '../write/metadata.ts';
import { newborn } from '../../objects/objects.ts';
import type { ApiResult } from '../../protocol/request.ts';
import { idleWarnings } from '../resources/shared/unsupported.ts';
import { storedForm } from '../output/storage.ts';
import {
  alreadyExists, badRequest, forbidden, fromRefusal, invalid, isProblem, problemResponse, withWarnings,
} from '../../protocol/status.ts';
import type { Problem } from '../../protocol/status.ts';
import type { KubeObject, ObjectMeta, StatusCause } from '../../objects/types.ts';
import {
  answered, decodeStrictly, fitted, namespaceProblem, objectResponse, warningsOf, withDefaults, writeOptions,
} from '../write/write.ts';
import type { WriteOptions } from '../write/write.ts';
import type { JsonObject } from '../../objects/values/json.ts';
import type { ResourceRoute, Writing } from '../model/writing.ts';
import { objectWarnings } from '../warnings/warnings.ts';
import { fieldErrors } from '../write/field-errors.ts';
import { valuesIn } from '../../protocol/passes.ts';
import type { Passes } from '../../protocol/passes.ts';

export function* createObject(writing: Writing): Passes<ApiResult | Problem> {
  const { request, route, query } = writing, { resource } = route;
  const asked = writeOptions(query, 'CreateOptions');
  if (isProblem(asked)) return asked;
  const body = parseBody(request.body, request.headers['content-type']);
  if (isProblem(body)) return body;
  yield valuesIn(body.value);
  const decoded = decodeStrictly(body, resource, asked);
  if (isProblem(decoded)) return decoded;
  const owning = { by: 'change', asked, sent: sentOwners(body.value) } as const;
  const warnings = warningsOf(decoded.complaints, asked);
  return withWarnings(yield* createDecoded(writing, decoded.value, warnings, asked, owning), warnings);
}

/** Who replaces or applies what is not there yet creates it, and must be allowed to. */
export function createDenied({ request, route, query, state }: Writing): Problem | null {
  const decision = authorize({ ...attributesOf(request, query), verb: 'create' }, request.user, state);
  return decision.allowed ? null : forbidden(route.resource, route.name, decision.reason);
}

/** A new object of what a client sent or applied. */
export function* createDecoded(
  writing: Writing, value: JsonObject, complaints: readonly string[], asked: WriteOptions, owning: Owning,
): Passes<ApiResult | Problem> {
  const { route } = writing, { resource } = route;
  const metadata = newMetadata(writing, metadataOf(value));
  if (isProblem(metadata)) return metadata;
  const given = yield* withDefaults(resource, { ...value, metadata } as unknown as KubeObject);
  if (isProblem(given)) return given;
  const admitted = mutate(admission(writing, {
    operation: 'CREATE', object: newObject(writing, given, owning),
    old: null, dryRun: asked.dryRun, name: metadataOf(value).name ?? '',
  }));
  if (isProblem(admitted)) return admitted;
  const { object, write } = admitted, { name } = object.metadata;
  const writer = { route, user: writing.request.user, state: writing.state };
  const denied = escalation(writer, object, null) ?? signerProblem(writer, object, null);
  if (denied !== null) return denied;
  yield;
  const errors = fieldErrors(writing, object, null);
  if (isProblem(errors)) return errors;
  yield;
  const causes: readonly StatusCause[] = [...validateMetadata(object, null, resource), ...errors];
  if (causes.length > 0) return invalid(resource, name, causes);
  const refused = validate(write);
  if (refused !== null) return refused;
  const warnings = [...complaints, ...idleWarnings(resource), ...objectWarnings(object, null), ...write.warnings];
  const key = objectKey(route.resourceName, route.namespace, name);
  yield;
  const form = fitted(storedForm(resource, object), owning.by === 'apply');
  if (isProblem(form)) return form;
  yield;
  if (asked.dryRun) {
    const closed = namespaceProblem(writing, name);
    if (closed !== null) return closed;
    if (get(writing.state, key) !== null) return alreadyExists(resource, name);
    const over = quotaRefusal(writing.state, key, null, form);
    return over !== null ? fromRefusal(over, resource, name)
      : answered(objectResponse(writing, withoutRevision(object), 201, warnings));
  }
  // Kubernetes checks this only as it stores the object, and takes "0" or a word for no revision.
  if (writing.request.method === 'POST' && /^0*[1-9]\d*$/.test(metadataOf(value).resourceVersion ?? '')) {
    return badRequest('resourceVersion should not be set on objects to be created');
  }
  const generated = metadataOf(value).name === undefined, again = generated || owning.by === 'apply';
  return {
    type: 'command', ops: [{ op: 'create', key, object: form }],
    pending: {
      render(outcome) {
        const [stored] = outcome.ok ? outcome.objects : [];
        if (outcome.ok) return objectResponse(writing, stored ?? object, 201, warnings);
        // A generated name that was taken is drawn again; an apply is made to what is there now.
        if (again && outcome.refusal.reason === 'AlreadyExists') return 'retry';
        return problemResponse(fromRefusal(outcome.refusal, resource, name));
      },
    },
  };
}

/** What the client says of the metadata, with a name and in the path's namespace. */
function newMetadata({ route, context }: Writing, given: Partial<ObjectMeta>): Partial<ObjectMeta> | Problem {
  const wrong = namespaceMismatch(given.namespace ?? '', route);
  if (wrong !== null) return wrong;
  const metadata = clientMetadata(given), { generateName } = metadata;
  const drawn = generateName === undefined ? '' : generatedName(generateName, context.suffix());
  const name = metadata.name ?? drawn;
  if (name === '') {
    return invalid(route.resource, '', [{
      reason: 'FieldValueRequired', field: 'metadata.name',
      message: 'Required value: name or generateName is required',
    }]);
  }
  return { ...metadata, name, ...route.namespace === '' ? {} : { namespace: route.namespace } };
}

function namespaceMismatch(given: string, { resource, namespace }: ResourceRoute): Problem | null {
  if (resource.namespaced && namespace === '') {
    return badRequest('an empty namespace may not be set during creation');
  }
  return given === '' || given === namespace ? null
    : badRequest('the namespace of the provided object does not match the namespace sent on the request');
}

/** What was not stored has no revision. */
function withoutRevision(object: KubeObject): KubeObject {
  const { resourceVersion: _, ...metadata } = object.metadata;
  return { ...object, metadata } as KubeObject;
}

/** Owners, the kind's own preparations, and what every new object gets. */
function newObject(writing: Writing, given: KubeObject, owning: Owning): KubeObject {
  const { request, route, context } = writing, { resource } = route;
  const { nowWallMs, isApiOnly } = context;
  const owners = ownersAfter(writing, null, given, owning);
  const { generation: _, ...metadata } = given.metadata;
  const counted = resource.hasGeneration ? { generation: 1 } : {};
  const counting = { ...given, metadata: { ...metadata, ...counted } };
  const born = newborn(counting, { uid: context.uid(), nowWallMs });
  return ownedBy(resource.prepareCreate(born, { user: request.user, nowWallMs, isApiOnly }), owners);
}
