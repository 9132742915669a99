// PATCH with application/apply-patch+yaml: server-side apply, as a request and its answer.
//
// What always holds: an apply that changes nothing writes nothing; one that loses a race is made again, over
// what is there then. Source: apiserver endpoints/handlers/patch.go (applyPatcher) and util/managedfields.

import { createDecoded, createDenied } from './create.ts';
import { mediaType, parseApplied } from '../decoding/body.ts';
import { metadataOf } from '../write/metadata.ts';
import { apiVersionOf } from '../output/output.ts';
import { flag } from '../model/query.ts';
import type { ApiResult } from '../../protocol/request.ts';
import type { Resource, Schema } from '../model/resource.ts';
import { badRequest, conflict, invalid, isProblem, notFound, problem, tooLarge } from '../../protocol/status.ts';
import type { Problem } from '../../protocol/status.ts';
import type { ObjectMeta } from '../../objects/types.ts';
import { immutableUid, otherNamespace, replaceObject } from './update.ts';
import { readCurrent, decodeAs, writeOptions } from '../write/write.ts';
import type { WriteOptions } from '../write/write.ts';
import { applyAsKubectl } from '../apply/lastapplied.ts';
import type { Managers } from '../apply/managers.ts';
import { managersOf, sentOwners, valueOf, writerOf } from '../apply/owners.ts';
import { conflictMessage, managerText } from '../apply/ownership.ts';
import type { Application, Conflict, Writer } from '../apply/ownership.ts';
import { pathText } from '../apply/elements.ts';
import { objectIn, ownedPart } from '../apply/shape.ts';
import { typeErrors } from '../apply/typed.ts';
import { isObject } from '../../objects/values/json.ts';
import type { Json, JsonObject } from '../../objects/values/json.ts';
import type { Writing } from '../model/writing.ts';
import { pass, valuesIn } from '../../protocol/passes.ts';
import type { Passes } from '../../protocol/passes.ts';
import { limits } from '../../limits.ts';
import { appliedBytesMin } from '../apply/size.ts';

export const applyType = 'application/apply-patch+yaml';

export const isApply = ({ request }: Writing): boolean =>
  request.method === 'PATCH' && mediaType(request.headers['content-type']) === applyType;

export function* applyObject(writing: Writing): Passes<ApiResult | Problem> {
  const { resource, name, subresource } = writing.route;
  const asked = applyOptions(writing);
  if (isProblem(asked)) return asked;
  const part = ownedPart(resource, subresource);
  const config = yield* readConfiguration(writing, resource, asked, part);
  if (isProblem(config)) return config;
  const old = yield* readCurrent(writing);
  const managers = yield* pass(managersOf(writing, old)), { schema } = resource;
  const found = yield* applied(writing, asked, {
    live: old === null ? undefined : valueOf(old), applied: config.value, managers, schema, part,
  });
  if (isProblem(found)) return found;
  const late = config.late();
  if (late !== null) return late;
  const decoded = decodeAs({ value: found.value, duplicates: [] }, resource);
  if (isProblem(decoded)) return misfit(config, decoded);
  const given = metadataOf(objectIn(config.value) as JsonObject);
  const wrong = placeProblem(writing, metadataOf(decoded.value));
  if (wrong !== null) return wrong;
  const owning = { by: 'apply', managers: found.managers } as const;
  if (old === null) {
    if (subresource !== '') return notFound(resource, name);
    const denied = createDenied(writing), uid = given.uid ?? '';
    if (denied !== null) return denied;
    if (uid !== '') {
      return conflict(resource, name, `uid mismatch: the provided object specified uid ${uid}, and no `
        + 'existing object was found');
    }
    return yield* createDecoded(writing, decoded.value, config.warnings, asked, owning);
  }
  const uid = given.uid ?? '';
  if (uid !== '' && uid !== old.metadata.uid) return immutableUid(resource, name, uid);
  const stated = (given.resourceVersion ?? '') !== '';
  return yield* replaceObject(writing, old, decoded.value, stated, asked, config.warnings, owning);
}

/** The configuration has the form of its kind, and yet a value that the kind can't hold. */
function misfit({ value, given }: Configuration, { problem: { message = '' } }: Problem): Problem {
  const { namespace = '', name = '' } = metadataOf(objectIn(value)), why = /json: .*$/s.exec(message)?.[0];
  return problem(500, '', `failed to convert new object (${namespace}/${name}; ${given}) to proper version: `
    + (why ?? message));
}

/** PatchOptions of an apply: it must say who applies. */
export function applyOptions({ query }: Writing): WriteOptions | Problem {
  const asked = writeOptions(query, 'PatchOptions');
  if (isProblem(asked) || asked.manager !== '') return asked;
  return invalid({ group: 'meta.k8s.io', resource: 'PatchOptions', kind: 'PatchOptions' }, '', [{
    reason: 'FieldValueRequired', field: 'fieldManager',
    message: 'Required value: is required for apply patch',
  }]);
}

export interface Configuration {
  readonly value: Json;
  /** Its version and kind, as messages name them. */
  readonly given: string;
  /** What the client hears of keys that it gave twice … */
  readonly warnings: readonly string[];
  /** … or why that is refused, once the apply itself went well. */
  readonly late: () => Problem | null;
}

/** The body, which must be a configuration of this kind. */
export function* readConfiguration(
  { request }: Writing, kind: Pick<Resource, 'group' | 'version' | 'kind' | 'schema'>, asked: WriteOptions,
  part: Schema = kind.schema,
): Passes<Configuration | Problem> {
  const body = parseApplied(request.body);
  if (isProblem(body)) return body;
  const { value, repeated } = body, fields = objectIn(value);
  const given = kindText(fields['apiVersion'], fields['kind']);
  if (!isObject(value) || given !== kindText(apiVersionOf(kind), kind.kind)) {
    return badRequest(`invalid object type: ${given}`);
  }
  if (Array.isArray(sentOwners(value))) return badRequest('metadata.managedFields must be nil');
  yield valuesIn(value);
  const isLarge = (request.body?.length ?? 0) >= limits.largeBodyBytesMin;
  if (isLarge && (yield* pass(appliedBytesMin(value, part))) > limits.objectBytesMax) return tooLarge(limits.objectBytesMax);
  const wrong = yield* pass(typeErrors(value, kind.schema));
  if (wrong !== '') {
    const { namespace = '', name = '' } = metadataOf(value);
    return problem(500, '', `failed to create typed patch object (${namespace}/${name}; ${given}): ${wrong}`);
  }
  // Kubernetes drops the warning, for it has several lines: here it has one.
  const said = repeated === '' || asked.validation === 'Ignore' ? [] : [repeated.replaceAll(/\s+/g, ' ')];
  return {
    value, given, warnings: asked.validation === 'Warn' ? said : [],
    late: () => asked.validation === 'Strict' && said.length > 0
      ? badRequest(`error strict decoding YAML: ${repeated}`) : null,
  };
}

/** `apps/v1, Kind=Deployment`, as Go prints it. */
function kindText(apiVersion: Json | undefined, kind: Json | undefined): string {
  const text = typeof apiVersion === 'string' ? apiVersion : '', cut = text.indexOf('/');
  const group = cut < 0 ? '' : text.slice(0, cut), version = text.slice(cut + 1);
  return `${group}/${version}, Kind=${typeof kind === 'string' ? kind : ''}`;
}

/** What the apply makes of the object, or the conflicts that it meets. */
export function* applied(
  writing: Writing, asked: WriteOptions, given: Omit<Application, 'writer' | 'force'>,
  writer: Writer = writerOf(writing, asked.manager),
): Passes<{ readonly value: Json; readonly managers: Managers } | Problem> {
  const result = yield* applyAsKubectl({ ...given, writer, force: flag(writing.query, 'force') });
  return result.ok ? result : conflictProblem(result.conflicts);
}

export function conflictProblem(conflicts: readonly Conflict[]): Problem {
  const causes = conflicts.map(({ entry, path }) => ({
    reason: 'FieldManagerConflict', message: `conflict with ${managerText(entry)}`, field: pathText(path),
  }));
  return problem(409, 'Conflict', conflictMessage(conflicts), { causes });
}

function placeProblem({ route }: Writing, given: Partial<ObjectMeta>): Problem | null {
  const { name = '', namespace = '' } = given;
  if (namespace !== '' && namespace !== route.namespace) return otherNamespace();
  if (name === '') {
    return badRequest(`the name of the object (${route.name} based on URL) was undeterminable: `
      + 'name must be provided');
  }
  return name === route.name ? null
    : badRequest(`the name of the object (${name}) does not match the name on the URL (${route.name})`);
}
