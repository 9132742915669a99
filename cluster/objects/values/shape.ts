// Checks the types in JSON that has no schema.

import { isObject } from './json.ts';
import type { Json } from './json.ts';

export type Shape = (value: unknown) => boolean;

export const text: Shape = (value) => typeof value === 'string';
export const count: Shape = (value) => typeof value === 'number' && value >= 0;
export const flag: Shape = (value) => typeof value === 'boolean';
export const oneOf =
  (...words: readonly unknown[]): Shape =>
  (value) =>
    words.includes(value);
export const orNull =
  (shape: Shape): Shape =>
  (value) =>
    value === null || shape(value);
export const optional =
  (shape: Shape): Shape =>
  (value) =>
    value === undefined || shape(value);
export const listOf =
  (shape: Shape): Shape =>
  (value) =>
    Array.isArray(value) && value.every(shape);
export const having =
  (fields: Readonly<Record<string, Shape>>): Shape =>
  (value) =>
    isObject(value as Json) &&
    Object.entries(fields).every(([name, shape]) => shape((value as Record<string, unknown>)[name]));

export const matching =
  (pattern: RegExp): Shape =>
  (value) =>
    typeof value === 'string' && pattern.test(value);
export const textMap: Shape = (value) => isObject(value as Json) && Object.values(value as object).every(text);
