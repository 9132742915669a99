// The shape that a structural schema gives to an object: what it does not know is pruned, what is missing
// gets its default, and embedded objects get the metadata that every object has.
//
// What always holds: nothing is changed in place; a value to which nothing is to be done comes back itself,
// so that what is derived from it (its JSON) stays valid.
// Source: Kubernetes, "Structural schemas", "Field pruning", "Defaulting and nullable"; the order of the
// steps is that of apiextensions-apiserver's schema coercion.

import { conform } from '../decoding/decode.ts';
import { schemaOf } from '../kinds/schema.ts';
import { isProblem } from '../../protocol/status.ts';
import { metaFields } from './definition.ts';
import type { JsonSchema } from './definition.ts';
import { isObject } from '../../objects/values/json.ts';
import type { Json, JsonObject } from '../../objects/values/json.ts';
import { limits } from '../../limits.ts';
import { memoize } from '../../memoize.ts';

/** Fields that were taken away, as paths: `spec.a[0].b`. */
export type Unknown = string[];

const keeps = (schema: JsonSchema): boolean => schema['x-kubernetes-preserve-unknown-fields'] === true;
const isEmbedded = (schema: JsonSchema): boolean => schema['x-kubernetes-embedded-resource'] === true;

/**
 * Without the fields that the schema does not know. `root`: the object itself, whose metadata is not ours.
 */
export function pruned(value: Json, schema: JsonSchema, unknown: Unknown): Json {
  return keeps(schema) ? passed(value, schema, '', true, unknown) : cut(value, schema, '', true, unknown);
}

/** It says nothing of what a value holds. Not looking inside spares parsing a packed part. */
const isOpaque = ({ properties, additionalProperties, items }: JsonSchema): boolean =>
  properties === undefined && additionalProperties === undefined && items === undefined;

const below = (path: string, field: string): string => path === '' ? field : `${path}.${field}`;

/** What a field's value is to be pruned by: null where the schema says nothing of its fields. */
type Known = JsonSchema | null | 'unknown';

function schemaFor(field: string, { properties, additionalProperties }: JsonSchema): Known {
  if (properties !== undefined && Object.hasOwn(properties, field)) return properties[field] ?? null;
  if (additionalProperties === undefined || additionalProperties === false) return 'unknown';
  return additionalProperties === true ? null : additionalProperties;
}

function cut(value: Json, schema: JsonSchema | null, path: string, isRoot: boolean, unknown: Unknown): Json {
  if (schema !== null && keeps(schema)) return passed(value, schema, path, isRoot, unknown);
  if (Array.isArray(value)) {
    return mapItems(value, (item, at) =>
      cut(item, schema === null ? null : schema.items ?? null, `${path}[${at}]`, false, unknown));
  }
  if (!isObject(value)) return value;
  return mapFields(value, (field, name) => {
    const isMeta = metaFields.includes(name);
    if (isMeta && (isRoot || (schema !== null && isEmbedded(schema)))) return field;
    const known = schema === null ? 'unknown' : schemaFor(name, schema);
    if (known !== 'unknown') return cut(field, known, below(path, name), false, unknown);
    unknown.push(below(path, name));
    return undefined;
  });
}

/** Keeps what is unknown here; what is known is pruned by its own schema. */
function passed(value: Json, schema: JsonSchema, path: string, isRoot: boolean, unknown: Unknown): Json {
  if (isOpaque(schema)) return value;
  if (Array.isArray(value)) {
    const { items } = schema;
    return items === undefined ? value
      : mapItems(value, (item, at) => passed(item, items, `${path}[${at}]`, false, unknown));
  }
  if (!isObject(value)) return value;
  return mapFields(value, (field, name) => {
    if ((isRoot || isEmbedded(schema)) && metaFields.includes(name)) return field;
    const known = schemaFor(name, schema);
    return known === 'unknown' ? field : cut(field, known, below(path, name), false, unknown);
  });
}

// ── nulls and defaults ───────────────────────────────────────────────────────────────────────────────────

const isVoid = (value: Json, schema: JsonSchema | null): boolean =>
  value === null && schema !== null && schema.nullable !== true;

function childOf(name: string, schema: JsonSchema): JsonSchema | null {
  const known = schemaFor(name, schema);
  return known === 'unknown' ? null : known;
}

/** Without the nulls of fields that may not be null; those with a default are left for it. */
export function withoutNulls(value: Json, schema: JsonSchema | null): Json {
  if (schema === null || isOpaque(schema)) return value;
  if (Array.isArray(value)) return mapItems(value, (item) => withoutNulls(item, schema.items ?? null));
  if (!isObject(value)) return value;
  return mapFields(value, (field, name) => {
    const known = childOf(name, schema);
    return isVoid(field, known) && known?.default === undefined ? undefined : withoutNulls(field, known);
  });
}

/** Once the defaults alone make the value too large to store, no more are added. */
export function defaulted(value: Json, schema: JsonSchema | null): Json {
  return fill(value, schema, { bytes: limits.objectBytesMax });
}

interface Room { bytes: number }

function fill(value: Json, schema: JsonSchema | null, room: Room): Json {
  if (schema === null || isOpaque(schema) || room.bytes < 0) return value;
  if (Array.isArray(value)) return mapItems(value, (item) => fillPlace(item, schema.items ?? null, room));
  if (!isObject(value)) return value;
  const filled = mapFields(value, (field, name) => fillPlace(field, childOf(name, schema), room));
  let fields: [string, Json][] | undefined;
  for (const [name, property] of defaultsOf(schema)) {
    if (Object.hasOwn(value, name) || room.bytes < 0) continue;
    room.bytes -= name.length + '"":'.length;
    (fields ??= Object.entries(filled)).push([name, defaultOf(property, room)]);
  }
  return fields === undefined ? filled : Object.fromEntries(fields);
}

const fillPlace = (value: Json, schema: JsonSchema | null, room: Room): Json =>
  schema?.default !== undefined && isVoid(value, schema) && room.bytes >= 0 ? defaultOf(schema, room)
    : fill(value, schema, room);

function defaultOf(schema: JsonSchema, room: Room): Json {
  room.bytes -= defaultLength(schema);
  return fill(schema.default ?? null, schema, room);
}

const defaultLength = memoize((schema: JsonSchema) => JSON.stringify(schema.default).length);
const defaultsOf = memoize(({ properties = {} }: JsonSchema) =>
  Object.entries(properties).filter(([, property]) => property?.default !== undefined));

// ── embedded objects ─────────────────────────────────────────────────────────────────────────────────────

export const objectMeta = schemaOf('io.k8s.apimachinery.pkg.apis.meta.v1.ObjectMeta');

export interface Embedding {
  readonly unknown: Unknown;
  /** Why an embedded object's metadata can't be read: a path and what is wrong, of the first one. */
  error: { readonly field: string; readonly value: Json; readonly detail: string } | null;
}

/** Embedded objects with metadata that holds what metadata may hold. */
export function coerced(value: Json, schema: JsonSchema | null, path: string, found: Embedding): Json {
  if (schema === null) return value;
  if (Array.isArray(value)) {
    return mapItems(value, (item, at) => coerced(item, schema.items ?? null, `${path}[${at}]`, found));
  }
  if (!isObject(value)) return value;
  return mapFields(value, (field, name) => {
    const at = below(path, name);
    if (!isEmbedded(schema) || !metaFields.includes(name)) {
      return coerced(field, childOf(name, schema), at, found);
    }
    if (name === 'metadata') return metadataOf(field, at, found);
    if (typeof field !== 'string') found.error ??= { field: at, value: field, detail: 'must be a string' };
    return field;
  });
}

function metadataOf(value: Json, path: string, found: Embedding): Json {
  const read = conform({ value, duplicates: [] }, objectMeta, 'ObjectMeta', 'v1');
  if (isProblem(read)) {
    const [, detail = 'is not valid metadata'] = /(json: .*)$/.exec(read.problem.message ?? '') ?? [];
    found.error ??= { field: path, value, detail };
    return value;
  }
  for (const complaint of read.complaints) {
    const [, field = ''] = /^unknown field "(.*)"$/.exec(complaint) ?? [];
    found.unknown.push(`${path}.${field}`);
  }
  return read.value;
}

// ── walking ──────────────────────────────────────────────────────────────────────────────────────────────

/** The list itself where `change` changes nothing. */
function mapItems(items: readonly Json[], change: (item: Json, at: number) => Json): readonly Json[] {
  const next = items.map(change);
  return next.some((item, at) => item !== items[at]) ? next : items;
}

/** The object itself where `change` changes nothing; undefined takes a field away. */
export function mapFields(
  value: JsonObject, change: (field: Json, name: string) => Json | undefined,
): JsonObject {
  const names = Object.keys(value);
  let fields: [string, Json][] | undefined;
  for (let at = 0; at < names.length; at++) {
    const name = names[at] as string, field = value[name] ?? null, next = change(field, name);
    if (next !== field) fields ??= names.slice(0, at).map((kept) => [kept, value[kept] ?? null]);
    if (next !== undefined) fields?.push([name, next]);
  }
  return fields === undefined ? value : Object.fromEntries(fields);
}
