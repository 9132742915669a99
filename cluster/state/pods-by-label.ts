// Finds the pods that a selector matches without scanning their namespace.
//
// Only labels that selectors ask for are indexed, so the index is not part of the state. It catches up on each use,
// at a cost that follows the number of pods that changed.

import { objectKey, splitKey } from '../ids.ts';
import type { ObjectKey } from '../ids.ts';
import { podNetworkLimits } from '../limits/pod-network.ts';
import { keyOf, resources } from '../objects/objects.ts';
import { matchesSelector } from '../objects/selector.ts';
import type { LabelSelector, Pod } from '../objects/types.ts';
import { list } from './query.ts';
import type { State } from './state.ts';
import { Tree } from './tree.ts';

type ByValue = Map<string, Tree<Pod>>;

interface Index {
  pods: Tree<Pod>;
  /** By namespace, then by label. */
  readonly namespaces: Map<string, Map<string, ByValue>>;
}

const indexes = new WeakMap<State, Index>();

/** Not a label: its index has the pods by the names of their labels, for selectors that no other index serves. */
const labelNames = ' ';

/** In place of a namespace's name, this searches them all. */
export const anyNamespace = '*';

/** Those of one namespace are sorted by name. */
export function podsMatching(
  state: State,
  namespace: string,
  selector: LabelSelector | undefined | null,
): readonly Pod[] {
  if (selector === undefined || selector === null) return [];
  const expressions = selector.matchExpressions ?? [];
  const required = [
    ...Object.entries(selector.matchLabels ?? {}).map(([key, value]) => ({ key, values: [value] })),
    ...expressions.filter(({ operator }) => operator === 'In'),
  ];
  const narrowed = required.flatMap(({ key, values }) => {
    const byValue = indexOf(state, namespace, key);
    return byValue === null ? [] : [[...new Set(values)].flatMap((value) => byValue.get(value) ?? [])];
  });
  if (narrowed.length === 0) {
    for (const { key } of [...required, ...expressions.filter(({ operator }) => operator === 'Exists')])
      narrowed.push([indexOf(state, namespace, labelNames)?.get(key) ?? Tree.empty]);
  }
  const sizeOf = (groups: readonly Tree<Pod>[]): number => groups.reduce((sum, { size }) => sum + size, 0);
  const [smallest] = narrowed.sort((a, b) => sizeOf(a) - sizeOf(b));
  const candidates = smallest?.flatMap((group) => group.values()) ?? podsIn(state, namespace);
  const found = candidates.filter(({ metadata }) => matchesSelector(selector, metadata.labels));
  return (smallest?.length ?? 0) > 1 ? found.sort((a, b) => (a.metadata.name < b.metadata.name ? -1 : 1)) : found;
}

/** Call this when pods change, or an index that is rarely used keeps their old versions in memory. */
export function refreshPodLabels(state: State): void {
  const index = indexes.get(state);
  if (index === undefined) return;
  const pods = podTree(state);
  for (const [key, before, after] of pods.changesFrom(index.pods)) {
    const { namespace } = splitKey(key as ObjectKey);
    for (const scope of [namespace, anyNamespace]) {
      for (const [label, byValue] of index.namespaces.get(scope) ?? []) move(byValue, key, label, before, after);
    }
    if (after === undefined && !hasPods(pods, namespace)) index.namespaces.delete(namespace);
  }
  index.pods = pods;
}

const podTree = (state: State): Tree<Pod> => state.objects.tree(resources.pods) as Tree<Pod>;

const podsIn = (state: State, namespace: string): readonly Pod[] =>
  list<Pod>(state, resources.pods, namespace === anyNamespace ? undefined : namespace);

function hasPods(pods: Tree<Pod>, namespace: string): boolean {
  const [first] = pods.around(objectKey(resources.pods, namespace, ''));
  return first?.metadata.namespace === namespace;
}

/**
 * Null if the namespace has too many indexed labels. A label that no pod has is indexed too, or each search for it would
 * scan the namespace, but it gives way to others.
 */
function indexOf(state: State, namespace: string, label: string): ByValue | null {
  refreshPodLabels(state);
  const index: Index = indexes.get(state) ?? { pods: podTree(state), namespaces: new Map() };
  indexes.set(state, index);
  const labels = index.namespaces.get(namespace) ?? new Map<string, ByValue>(),
    known = labels.get(label);
  if (known !== undefined) return known;
  if (label !== labelNames && labels.size >= podNetworkLimits.indexedLabelsMax) {
    const unused = labels.keys().find((other) => labels.get(other)?.size === 0);
    if (unused === undefined) return null;
    labels.delete(unused);
  }
  const pods = podsIn(state, namespace);
  const byValue: ByValue = new Map();
  for (const pod of pods) move(byValue, keyOf(resources.pods, pod), label, undefined, pod);
  if (pods.length > 0) index.namespaces.set(namespace, labels.set(label, byValue));
  return byValue;
}

function move(byValue: ByValue, key: string, label: string, before: Pod | undefined, after: Pod | undefined): void {
  const joined = valuesOf(after, label);
  for (const value of valuesOf(before, label)) {
    if (joined.includes(value)) continue;
    const rest = byValue.get(value)?.without(key);
    if (rest === undefined || rest.size === 0) byValue.delete(value);
    else byValue.set(value, rest);
  }
  for (const value of joined)
    byValue.set(value, (byValue.get(value) ?? (Tree.empty as Tree<Pod>)).with(key, after as Pod));
}

function valuesOf(pod: Pod | undefined, label: string): readonly string[] {
  const labels = pod?.metadata.labels ?? {};
  if (label === labelNames) return Object.keys(labels);
  return Object.hasOwn(labels, label) ? [labels[label] as string] : [];
}
