// Compares answers with what a stand-in expects, and ignores the fields that it doesn't name.

import { inspect, isDeepStrictEqual } from 'node:util';

/** Arrays must have the same length, `undefined` stands for a missing field, and a RegExp for a string. */
export function expect(what: string, actual: unknown, expected: unknown): void {
  if (fits(actual, expected)) return;
  throw new Error(`${what}: expected ${show(expected)}, got ${show(narrowed(actual, expected))}`);
}

export const fits = (actual: unknown, expected: unknown): boolean =>
  isDeepStrictEqual(narrowed(actual, expected), expected);

function narrowed(actual: unknown, expected: unknown): unknown {
  if (expected instanceof RegExp) return typeof actual === 'string' && expected.test(actual) ? expected : actual;
  if (!isObject(actual) || !isObject(expected)) return actual;
  if (Array.isArray(actual)) return actual.map((item, at) => narrowed(item, expected[at]));
  return Object.fromEntries(Object.entries(expected).map(([key, value]) => [key, narrowed(actual[key], value)]));
}

const isObject = (value: unknown): value is Record<string, unknown> => typeof value === 'object' && value !== null;

const show = (value: unknown): string => inspect(value, { depth: 8, breakLength: Infinity, compact: true });
