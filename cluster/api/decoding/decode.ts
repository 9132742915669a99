// A body against the schema of a kind: every field of its type, unknown and repeated fields named, so that
// they can be refused, warned of or dropped, as the client asked (`fieldValidation`).
//
// What always holds: what comes out holds only fields that the schema knows; a field that is null is one that
// is not there, and so is one that is zero or empty, but where Go writes those too; a time is in UTC, with as
// many digits as Kubernetes gives it. Parts that need no change are returned as they are, not copied, so a patched
// object still shares them with the stored one.
// Source: Kubernetes, "Field validation"; the wording is that of its Go decoder.

import { unreachable } from '../../assert.ts';
import { limits } from '../../limits.ts';
import type { Conformed, ObjectSchema, Schema } from '../model/resource.ts';
import { badRequest } from '../../protocol/status.ts';
import type { Problem } from '../../protocol/status.ts';
import { canonicalTime } from '../../objects/values/time.ts';
import { inexactInteger, isObject } from '../../objects/values/json.ts';
import type { Json, JsonObject, ParsedBody } from '../../objects/values/json.ts';

export type { Conformed } from '../model/resource.ts';

export type FieldValidation = 'Strict' | 'Warn' | 'Ignore';

interface Checking {
  /** Where we are: names of fields, and positions in lists. */
  readonly path: (string | number)[];
  readonly unknown: string[];
  /** The first value of a wrong type; nothing after it matters. */
  error: string | null;
}

/** The object with the fields that the schema knows. `kind` and `version` are named in messages. */
export function conform(
  body: ParsedBody, schema: Schema, kind: string, version: string,
): Conformed | Problem {
  if (!isObject(body.value)) {
    return badRequest("couldn't get version/kind; json parse error: the body is not an object");
  }
  const checking: Checking = { path: [], unknown: [], error: null };
  const value = check(body.value, schema, kind, checking);
  if (checking.error !== null || !isObject(value)) {
    const why = checking.error ?? 'the body is not an object';
    return badRequest(`${kind} in version "${version}" cannot be handled as a ${kind}: json: ${why}`);
  }
  const complaints = [
    ...checking.unknown.map((path) => `unknown field "${path}"`),
    ...body.duplicates.map((path) => `duplicate field "${path}"`),
  ];
  return { value, complaints };
}

/** The value, or undefined for what counts as not there. `owner` is the Go type that the field belongs to. */
function check(value: Json, schema: Schema, owner: string, checking: Checking): Json | undefined {
  if (value === null) return undefined;
  switch (schema.type) {
    case 'any': return value;
    case 'string': return typeof value === 'string' ? value : mistyped(value, 'string', owner, checking);
    case 'boolean': return typeof value === 'boolean' ? value : mistyped(value, 'bool', owner, checking);
    // Minus zero is zero, and must not be told from it.
    case 'integer': return checkInteger(value, schema.bits ?? 64, owner, checking);
    case 'number':
      return typeof value === 'number' ? value + 0 : mistyped(value, 'float64', owner, checking);
    case 'quantity':
      if (typeof value === 'number') return String(value);
      return typeof value === 'string' ? value : mistyped(value, 'resource.Quantity', owner, checking);
    case 'int-or-string':
      if (typeof value === 'string') return value;
      return isInteger(value) ? checkInteger(value, 32, owner, checking) : mistyped(value, 'intstr.IntOrString', owner, checking);
    case 'time': return checkTime(value, schema.micro === true, owner, checking);
    case 'bytes':
      if (typeof value !== 'string') return mistyped(value, '[]uint8', owner, checking);
      return base64Of(value) ?? fails('illegal base64 data', owner, checking);
    case 'list': return checkList(value, schema.of, owner, checking);
    case 'map': return checkMap(value, schema.of, owner, checking);
    case 'object': return checkObject(value, schema, owner, checking);
    default: return unreachable(schema);
  }
}

const isInteger = (value: Json): value is number => Number.isSafeInteger(value);

/** Without the line breaks that tools put in; null where it is none. */
function base64Of(text: string): string | null {
  const bare = /[\r\n]/.test(text) ? text.replace(/[\r\n]/g, '') : text;
  return bare.length % 4 === 0 && /^[A-Za-z0-9+/]*={0,2}$/.test(bare) ? bare : null;
}

function checkList(value: Json, of: Schema, owner: string, checking: Checking): Json | undefined {
  if (!Array.isArray(value)) return mistyped(value, `[]${goType(of)}`, owner, checking);
  const given = value as readonly Json[];
  let items: Json[] | null = null;
  for (let at = 0; at < given.length; at++) {
    checking.path.push(at);
    const item = check(given[at] ?? null, of, owner, checking) ?? zeroOf(of);
    checking.path.pop();
    if (checking.error !== null) return undefined;
    if (!Object.is(item, given[at])) (items ??= [...given])[at] = item;
  }
  return items ?? given;
}

function checkMap(value: Json, of: Schema, owner: string, checking: Checking): Json | undefined {
  if (!isObject(value)) return mistyped(value, `map[string]${goType(of)}`, owner, checking);
  let fields: Record<string, Json> | null = null;
  for (const name of Object.keys(value)) {
    const given = value[name];
    checking.path.push(name);
    const field = check(given ?? null, of, owner, checking) ?? zeroOf(of);
    checking.path.pop();
    if (checking.error !== null) return undefined;
    if (!Object.is(field, given)) (fields ??= { ...value })[name] = field;
  }
  return fields ?? value;
}

function checkObject(
  value: Json, schema: ObjectSchema, owner: string, checking: Checking,
): Json | undefined {
  if (!isObject(value)) return mistyped(value, goType(schema), owner, checking);
  const names = Object.keys(value), self = schema.name ?? owner;
  let fields: Record<string, Json> | null = null;
  for (const name of names) {
    const known = Object.hasOwn(schema.fields, name) ? schema.fields[name] : undefined, given = value[name] ?? null;
    checking.path.push(name);
    const field = known === undefined ? unknownField(checking) : check(given, known, self, checking);
    checking.path.pop();
    if (checking.error !== null) return undefined;
    const isKept = known !== undefined && field !== undefined && !isAbsent(field, name, known, schema);
    if (!isKept || !Object.is(field, given)) fields ??= picked(value, names.slice(0, names.indexOf(name)));
    if (isKept && fields !== null) fields[name] = field;
  }
  return fields ?? value;
}

function unknownField(checking: Checking): undefined {
  if (checking.unknown.length < limits.complaintsMax) checking.unknown.push(pathOf(checking, true));
}

function picked(value: JsonObject, names: readonly string[]): Record<string, Json> {
  const fields: Record<string, Json> = {};
  for (const name of names) fields[name] = value[name] ?? null;
  return fields;
}

/** What Go would not write: a client that reads the object and writes it again must not change it. */
function isAbsent(value: Json, name: string, schema: Schema, { kept, unset }: ObjectSchema): boolean {
  switch (schema.type) {
    case 'list': return (value as readonly Json[]).length === 0 && kept?.includes(name) !== true;
    case 'map': return Object.keys(value as JsonObject).length === 0 && kept?.includes(name) !== true;
    case 'object': return unset?.includes(name) === true && Object.keys(value as JsonObject).length === 0;
    default: return (value === '' || value === 0 || value === false) && unset?.includes(name) === true;
  }
}

/** What Go makes of a null in a list or a map. */
function zeroOf(schema: Schema): Json {
  switch (schema.type) {
    case 'object': case 'map': return {};
    case 'list': return [];
    case 'boolean': return false;
    case 'integer': case 'number': case 'int-or-string': return 0;
    // A time that is zero is shown as null.
    case 'any': case 'time': return null;
    default: return '';
  }
}

function checkInteger(value: Json, bits: 32 | 64, owner: string, checking: Checking): Json | undefined {
  const type = `int${bits}`;
  if (bits === 64 && Number.isInteger(value) && !isInteger(value)) {
    return fails(inexactInteger, owner, checking, 'number');
  }
  if (!isInteger(value)) return mistyped(value, type, owner, checking);
  if (bits === 64 || (value >= -0x8000_0000 && value <= 0x7fff_ffff)) return value + 0;
  return mistyped(value, type, owner, checking, `number ${value}`);
}

function checkTime(value: Json, micro: boolean, owner: string, checking: Checking): Json | undefined {
  if (typeof value !== 'string') return mistyped(value, 'time.Time', owner, checking);
  const time = canonicalTime(value, micro);
  if (time !== null) return time;
  const layout = '"2006-01-02T15:04:05Z07:00"';
  return fails(`parsing time ${JSON.stringify(value)} as ${layout}: not a valid time`, owner, checking);
}

function mistyped(
  value: Json, type: string, owner: string, checking: Checking, what = jsonType(value),
): undefined {
  const path = pathOf(checking, false), field = path === '' ? 'value' : `struct field ${shortName(owner)}.${path}`;
  checking.error ??= `cannot unmarshal ${what} into Go ${field} of type ${type}`;
  return undefined;
}

function fails(why: string, owner: string, checking: Checking, given = 'string'): undefined {
  const field = `${shortName(owner)}.${pathOf(checking, false)}`;
  checking.error ??= `cannot unmarshal ${given} into Go struct field ${field}: ${why}`;
  return undefined;
}

const shortName = (type: string): string => type.slice(type.lastIndexOf('.') + 1);

/** `spec.containers[0].image`; Go names no positions. */
function pathOf({ path }: Checking, positions: boolean): string {
  let text = '';
  for (const part of path) {
    if (typeof part === 'string') text += text === '' ? part : `.${part}`;
    else if (positions) text += `[${part}]`;
  }
  return text;
}

function jsonType(value: Json): string {
  if (Array.isArray(value)) return 'array';
  if (typeof value === 'number') return Number.isInteger(value) ? 'number' : `number ${value}`;
  return typeof value === 'boolean' ? 'bool' : typeof value;
}

function goType(schema: Schema): string {
  switch (schema.type) {
    case 'object': return schema.name?.split('.').slice(-2).join('.') ?? 'struct';
    case 'boolean': return 'bool';
    case 'integer': return `int${schema.bits ?? 64}`;
    case 'number': return 'float64';
    case 'quantity': return 'resource.Quantity';
    case 'int-or-string': return 'intstr.IntOrString';
    case 'time': return schema.micro === true ? 'v1.MicroTime' : 'v1.Time';
    case 'bytes': return '[]uint8';
    case 'list': return `[]${goType(schema.of)}`;
    case 'map': return `map[string]${goType(schema.of)}`;
    default: return schema.type === 'any' ? 'interface {}' : 'string';
  }
}
