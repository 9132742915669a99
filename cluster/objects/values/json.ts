// Plain JSON values, which all objects are made of.

export type Json = null | boolean | number | string | readonly Json[] | JsonObject;

export interface JsonObject {
  readonly [key: string]: Json;
}

/** `duplicates`: the paths of keys that one object holds twice, the first few of them. */
export interface ParsedBody {
  readonly value: Json;
  readonly duplicates: readonly string[];
}

export function isObject(value: Json | undefined): value is JsonObject {
  return typeof value === 'object' && value !== null && !Array.isArray(value);
}

/** An object as a client may have sent it: any field may be missing. */
export type Loose<T> = T extends readonly (infer U)[]
  ? readonly Loose<U>[]
  : T extends object
    ? { readonly [K in keyof T]?: Loose<T[K]> | undefined }
    : T;

/** Why a large int64 is refused rather than rounded. */
export const inexactInteger = `Shoal can't store integers beyond ${Number.MAX_SAFE_INTEGER} exactly`;

/** Looks up a key that a user chose. `record[key]` would find something for `constructor` in any record. */
export const ownValue = <Value>(record: Readonly<Record<string, Value>> | undefined, key: string): Value | undefined =>
  record !== undefined && Object.hasOwn(record, key) ? record[key] : undefined;
