// How much room an object takes. The measure is close to the length of its JSON, and the same on every member. Numbers,
// objects and lists count a little more than their text, because they take more memory.

import { utf8Length } from './text.ts';

type Parts = Readonly<Record<string, unknown>>;

/** The size of a JSON value in bytes. */
export const sizeOf = (value: unknown): number => unsharedBytes(value, undefined);

/** How many bytes larger `after` is than `before`. Null stands for no object. */
export function growthOf(before: object | null, after: object | null): number {
  const old = before ?? undefined;
  const now = after ?? undefined;
  return unsharedBytes(now, old) - unsharedBytes(old, now);
}

/**
 * The size of `value`, less the parts that `other` has in the same place. Two revisions of an object share whatever
 * didn't change, so this looks only at what did.
 */
export function unsharedBytes(value: unknown, other: unknown): number {
  if (value === other || value === undefined) return 0;
  if (typeof value === 'string') return textBytes(value);
  if (typeof value === 'number') return numberBytes;
  if (typeof value !== 'object' || value === null) return 'null'.length;
  if (Array.isArray(value)) return listBytes(value, Array.isArray(other) ? other : []);
  const isObject = typeof other === 'object' && other !== null && !Array.isArray(other);
  return objectBytes(value as Parts, isObject ? (other as Parts) : undefined);
}

export const numberBytes = 8;
export const containerBytes = 8;

function listBytes(list: readonly unknown[], other: readonly unknown[]): number {
  let bytes = containerBytes + list.length;
  for (let at = 0; at < list.length; at++) bytes += unsharedBytes(list[at], other[at]);
  return bytes;
}

function objectBytes(object: Parts, other: Parts | undefined): number {
  let bytes = 0;
  for (const name in object) {
    const field = object[name];
    if (field === undefined) continue;
    // An object that lacks this field would answer with its prototype.
    const same = name === '__proto__' && !Object.hasOwn(other ?? {}, name) ? undefined : other?.[name];
    bytes += textBytes(name) + 2 + unsharedBytes(field, same);
  }
  return bytes === 0 ? '{}'.length : bytes + containerBytes;
}

/** Shorter texts are taken for ASCII, which spares a look at most of them. */
const shortTextMax = 40;
const escapedOrWide = /[^ !#-[\]-~]/;

export function textBytes(text: string): number {
  return text.length > shortTextMax && escapedOrWide.test(text) ? utf8Length(JSON.stringify(text)) : text.length + 2;
}
