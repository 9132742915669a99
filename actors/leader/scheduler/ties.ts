// Picks the node with the highest score. Hundreds of nodes can tie, so this reads compact arrays instead of nodes.

import { hash32, hashText } from '../../../cluster/random.ts';
import type { Profile } from './profile.ts';
import type { ClusterView, NodeView } from './view.ts';

/**
 * Returns one of `positions`, whose scores are in `totals`. Unless ties go by name, a hash of the pod's uid and the
 * node's name spreads pods over equal nodes. Names decide where even that is equal.
 */
export function pickBest(
  view: ClusterView,
  positions: Int32Array,
  totals: Float64Array,
  ties: Profile['ties'],
  uid: string,
): number {
  if (positions.length === 1) return positions[0] as number;
  const { podCounts } = view,
    names = namesOf(view.ordered),
    seed = hashText(`${uid}/${names.prefix}`) | 0;
  const countsPods = ties === 'fewest-pods',
    byName = ties === 'name',
    isRandom = ties === 'random';
  let best = 0,
    bestTotal = -Infinity,
    bestPods = Infinity,
    bestHash = 0;
  for (let at = 0; at < positions.length; at++) {
    const total = totals[at] as number;
    if (total < bestTotal) continue;
    const position = positions[at] as number,
      pods = countsPods ? (podCounts[position] as number) : 0;
    if (total === bestTotal && pods > bestPods) continue;
    let hash = byName ? 0 : hashSuffix(names, position, seed) >>> 0;
    // FNV gives similar names similar hashes, so a uniform choice needs a second mix.
    if (isRandom) hash = hash32(hash);
    const isTied = total === bestTotal && pods === bestPods;
    if (isTied && (hash > bestHash || (hash === bestHash && position > best))) continue;
    best = position;
    bestTotal = total;
    bestPods = pods;
    bestHash = hash;
  }
  return best;
}

interface Names {
  /** What all names start with. It is hashed once per pod. */
  readonly prefix: string;
  /** The rest of each name, end to end. */
  readonly suffixes: Uint16Array;
  /** Where each suffix starts, by position, and where the last ends. */
  readonly offsets: Int32Array;
}

/** The view replaces its list when a node is added or removed. */
const namesCache = new WeakMap<readonly NodeView[], Names>();

function namesOf(ordered: readonly NodeView[]): Names {
  const known = namesCache.get(ordered);
  if (known !== undefined) return known;
  let prefix = ordered[0]?.name ?? '';
  while (ordered.at(-1)?.name.startsWith(prefix) === false) prefix = prefix.slice(0, -1);
  const units: number[] = [],
    offsets = [0];
  for (const { name } of ordered) {
    for (let at = prefix.length; at < name.length; at++) units.push(name.charCodeAt(at));
    offsets.push(units.length);
  }
  const names = { prefix, suffixes: new Uint16Array(units), offsets: new Int32Array(offsets) };
  namesCache.set(ordered, names);
  return names;
}

const fnvPrime = 0x01000193;

/** Continues `hashText` from `seed`. */
function hashSuffix({ suffixes, offsets }: Names, position: number, seed: number): number {
  const end = offsets[position + 1] as number;
  let hash = seed;
  for (let at = offsets[position] as number; at < end; at++)
    hash = Math.imul(hash ^ (suffixes[at] as number), fnvPrime);
  return hash;
}
