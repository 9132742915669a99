// Learns what several clean runs have in common, and finds where another run departs from it.

import type { Tree } from './projection.ts';

export type Shape =
  /** Only some of the clean runs have it. */
  | { readonly type: 'optional' }
  /** All have it, with different values. */
  | { readonly type: 'present' }
  | { readonly type: 'value'; readonly value: string }
  /** `isOpen`: the keys vary, so unknown ones are no surprise. */
  | { readonly type: 'map'; readonly children: ReadonlyMap<string, Shape>; readonly isOpen: boolean };

export interface Mismatch {
  readonly path: readonly string[];
  /** Undefined: it is absent. */
  readonly expected: Shape | undefined;
  readonly actual: Tree | undefined;
}

/** The shape that a field has in all samples. Undefined if no sample has it. */
export function shapeOf(samples: readonly (Tree | undefined)[]): Shape | undefined {
  const present = samples.filter((sample) => sample !== undefined);
  const [first] = present;
  if (first === undefined) return undefined;
  if (present.length < samples.length) return { type: 'optional' };
  if (present.some((sample) => typeof sample === 'string')) {
    return present.every((sample) => sample === first)
      ? { type: 'value', value: first as string }
      : { type: 'present' };
  }
  const children = new Map(
    keysOf(present).map((key) => [key, shapeOf(present.map((each) => childOf(each, key))) as Shape]),
  );
  return { type: 'map', children, isOpen: [...children.values()].some(({ type }) => type === 'optional') };
}

export function* mismatches(
  expected: Shape | undefined,
  actual: Tree | undefined,
  path: readonly string[] = [],
): Generator<Mismatch> {
  if (expected?.type === 'optional' || (expected === undefined && actual === undefined)) return;
  if (expected?.type === 'present' && actual !== undefined) return;
  if (expected?.type === 'value' && actual === expected.value) return;
  // Descending into a missing field names its leaves, and passes over those that are optional.
  const isField = path.length > 0;
  if (expected?.type === 'map' && (typeof actual === 'object' || (actual === undefined && isField))) {
    const keys = new Set([...expected.children.keys(), ...(expected.isOpen ? [] : keysOf([actual ?? {}]))]);
    for (const key of keys) yield* mismatches(expected.children.get(key), childOf(actual, key), [...path, key]);
  } else if (expected === undefined && typeof actual === 'object' && isField) {
    for (const [key, child] of Object.entries(actual)) yield* mismatches(undefined, child, [...path, key]);
  } else yield { path, expected, actual };
}

/** One tree for objects whose names are random: each leaf lists the values that any of them has there. */
export function mergeTrees(trees: readonly Tree[]): Tree {
  const leaves = trees.filter((tree) => typeof tree === 'string');
  if (leaves.length > 0) return [...new Set(leaves)].sort().join(' and ');
  return Object.fromEntries(
    keysOf(trees).map((key) => [key, mergeTrees(trees.flatMap((tree) => childOf(tree, key) ?? []))]),
  );
}

/** `spec.containers[web].image` */
export const pathText = (path: readonly string[]): string => path.join('.').replaceAll('.[', '[');

const keysOf = (trees: readonly Tree[]): string[] => [
  ...new Set(trees.flatMap((tree) => (typeof tree === 'string' ? [] : Object.keys(tree)))),
];

const childOf = (tree: Tree | undefined, key: string): Tree | undefined =>
  typeof tree === 'object' && Object.hasOwn(tree, key) ? tree[key] : undefined;
