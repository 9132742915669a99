// Finds the pods that a selector matches without scanning their namespace.
//
// Only labels that selectors ask for are indexed, so the index is not part of the state. It catches up on each use,
// at a cost that follows the number of pods that changed.

import { splitKey } from '../ids.ts';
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

/** Sorted by name. */
export function podsMatching(
  state: State,
  namespace: string,
  selector: LabelSelector | undefined | null,
): readonly Pod[] {
  if (selector === undefined || selector === null) return [];
  const required = [
    ...Object.entries(selector.matchLabels ?? {}).map(([key, value]) => ({ key, values: [value] })),
    ...(selector.matchExpressions?.filter(({ operator }) => operator === 'In') ?? []),
  ];
  const sizeOf = (groups: readonly Tree<Pod>[]): number => groups.reduce((sum, { size }) => sum + size, 0);
  const [smallest] = required
    .flatMap(({ key, values }) => {
      const byValue = indexOf(state, namespace, key);
      return byValue === null ? [] : [[...new Set(values)].flatMap((value) => byValue.get(value) ?? [])];
    })
    .sort((a, b) => sizeOf(a) - sizeOf(b));
  const candidates = smallest?.flatMap((group) => group.values()) ?? list<Pod>(state, resources.pods, namespace);
  const found = candidates.filter(({ metadata }) => matchesSelector(selector, metadata.labels));
  return (smallest?.length ?? 0) > 1 ? found.sort((a, b) => (a.metadata.name < b.metadata.name ? -1 : 1)) : found;
}

/** Call this when pods change, or an index that is rarely used keeps their old versions in memory. */
export function refreshPodLabels(state: State): void {
  const index = indexes.get(state);
  if (index === undefined) return;
  const pods = podTree(state);
  for (const [key, before, after] of pods.changesFrom(index.pods)) {
    const { namespace } = splitKey(key as ObjectKey),
      labels = index.namespaces.get(namespace);
    if (labels === undefined) continue;
    for (const [label, byValue] of labels) {
      move(byValue, key, label, before, after);
      if (byValue.size === 0) labels.delete(label);
    }
    if (labels.size === 0) index.namespaces.delete(namespace);
  }
  index.pods = pods;
}

const podTree = (state: State): Tree<Pod> => state.objects.tree(resources.pods) as Tree<Pod>;

/** Null if the namespace has too many indexed labels. */
function indexOf(state: State, namespace: string, label: string): ByValue | null {
  refreshPodLabels(state);
  const index: Index = indexes.get(state) ?? { pods: podTree(state), namespaces: new Map() };
  indexes.set(state, index);
  const labels = index.namespaces.get(namespace) ?? new Map<string, ByValue>(),
    known = labels.get(label);
  if (known !== undefined) return known;
  if (labels.size >= podNetworkLimits.indexedLabelsMax) return null;
  const byValue: ByValue = new Map();
  for (const pod of list<Pod>(state, resources.pods, namespace))
    move(byValue, keyOf(resources.pods, pod), label, undefined, pod);
  if (byValue.size > 0) index.namespaces.set(namespace, labels.set(label, byValue));
  return byValue;
}

function move(byValue: ByValue, key: string, label: string, before: Pod | undefined, after: Pod | undefined): void {
  const from = valueOf(before, label),
    to = valueOf(after, label);
  if (from !== undefined && from !== to) {
    const rest = byValue.get(from)?.without(key);
    if (rest === undefined || rest.size === 0) byValue.delete(from);
    else byValue.set(from, rest);
  }
  if (after !== undefined && to !== undefined)
    byValue.set(to, (byValue.get(to) ?? (Tree.empty as Tree<Pod>)).with(key, after));
}

function valueOf(pod: Pod | undefined, label: string): string | undefined {
  const labels = pod?.metadata.labels;
  return labels !== undefined && Object.hasOwn(labels, label) ? labels[label] : undefined;
}
