// The difference between two JSON values, so that a log entry carries only what an update changed.
//
// Applying a delta to the value it was made from gives exactly the JSON text of the other, key order included. The
// result shares everything that didn't change with the old value. A delta is one of:
//
//     7, "a", true, null    this scalar
//     [value]               this object or list
//     []                    remove the field
//     {name: delta}         edit an object's fields; new ones go last
//     [edits, names]        the same, where the result has exactly these fields in this order
//     [edits, length]       edit a list's items by position, and give it this length
//
// Deltas are stored in the log, so their meaning must never change.

import { isDeeper } from '../../depth.ts';
import { isObject } from './json.ts';
import type { Json, JsonObject } from './json.ts';

export type Delta = Json;
type Edits = Record<string, Delta>;

/**
 * The delta that turns `before` into `after`. Undefined if the two are the same. As in JSON, a field that holds
 * `undefined` is absent.
 */
export function deltaOf(before: Json | undefined, after: Json): Delta | undefined {
  if (before === after) return undefined;
  if (typeof after !== 'object' || after === null) return after;
  if (isList(after)) return isList(before) ? listDelta(before, after) : [after];
  // Assigning to `__proto__` would change an object's prototype, so edits never name it.
  const isEditable = isObject(before) && !Object.hasOwn(before, '__proto__') && !Object.hasOwn(after, '__proto__');
  return isEditable ? objectDelta(before, after) : [after];
}

function objectDelta(before: JsonObject, after: JsonObject): Delta | undefined {
  const oldNames = Object.keys(before),
    names = Object.keys(after).filter((name) => after[name] !== undefined);
  let edits: Edits | undefined;
  for (const name of names) {
    const delta = deltaOf(fieldOf(before, name), after[name] as Json);
    if (delta !== undefined) (edits ??= {})[name] = delta;
  }
  let kept = 0;
  for (const name of oldNames) {
    if (name === names[kept]) kept += 1;
    else if (fieldOf(after, name) === undefined) (edits ??= {})[name] = [];
    else return [edits ?? {}, names];
  }
  return edits;
}

function listDelta(before: readonly Json[], after: readonly Json[]): Delta | undefined {
  let edits: Edits | undefined;
  for (let at = 0; at < after.length; at++) {
    const delta = deltaOf(before[at], after[at] ?? null);
    if (delta !== undefined) (edits ??= {})[at] = delta;
  }
  return edits === undefined && before.length === after.length ? undefined : [edits ?? {}, after.length];
}

/**
 * The result of a delta. Undefined if the delta is malformed, doesn't fit `before`, or nests its result deeper than
 * `levels`.
 */
export function applyDelta(before: Json | undefined, delta: Delta, levels: number): Json | undefined {
  if (typeof delta !== 'object' || delta === null) return delta;
  if (levels === 0) return undefined;
  if (!isList(delta)) return isObject(before) ? editObject(before, delta, null, levels) : undefined;
  const [first, shape] = delta;
  if (delta.length === 1) return isDeeper(first, levels) ? undefined : first;
  if (delta.length !== 2 || !isObject(first)) return undefined;
  if (typeof shape === 'number') return isList(before) ? editList(before, first, shape, levels) : undefined;
  return isObject(before) && isList(shape) ? editObject(before, first, shape, levels) : undefined;
}

function editObject(
  before: JsonObject,
  edits: JsonObject,
  names: readonly Json[] | null,
  levels: number,
): Json | undefined {
  const result: Record<string, Json> = {};
  for (const name of names ?? [
    ...Object.keys(before),
    ...Object.keys(edits).filter((each) => !Object.hasOwn(before, each)),
  ]) {
    if (typeof name !== 'string' || name === '__proto__') return undefined;
    const old = fieldOf(before, name),
      delta = fieldOf(edits, name);
    if (isList(delta) && delta.length === 0) continue;
    const value = delta === undefined ? old : applyDelta(old, delta, levels - 1);
    if (value === undefined) return undefined;
    result[name] = value;
  }
  return result;
}

function editList(before: readonly Json[], edits: JsonObject, length: number, levels: number): Json | undefined {
  if (!Number.isInteger(length) || length < 0 || length > before.length + Object.keys(edits).length) return undefined;
  const result = before.slice(0, length);
  for (let at = 0; at < length; at++) {
    const delta = edits[at],
      value = delta === undefined ? before[at] : applyDelta(before[at], delta, levels - 1);
    if (value === undefined) return undefined;
    result[at] = value;
  }
  return result;
}

const isList = (value: Json | undefined): value is readonly Json[] => Array.isArray(value);
const fieldOf = (object: JsonObject, name: string): Json | undefined =>
  Object.hasOwn(object, name) ? object[name] : undefined;
