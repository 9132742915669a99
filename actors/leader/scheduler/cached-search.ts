// Finds the same feasible nodes and scores as a plain scan, without running the plugins on every node.
//
// Most filters and scores depend only on the node and on a few fields of the pod. Their combined result is kept per
// node for all pods that agree in those fields, and recomputed only for nodes that have changed. Affinity and
// spreading become comparisons in arrays of counts.

import { schedulerLimits } from '../../../cluster/limits/scheduler.ts';
import type { Candidate } from '../../../cluster/objects/kinds/requests.ts';
import type { DomainBound, NodeCheck, PreparedFilter, Score } from './plugin.ts';
import type { Profile } from './profile.ts';
import { sampleOf } from './sample.ts';
import type { Sample } from './sample.ts';
import type { ClusterView, NodeView } from './view.ts';

export interface Shortlist {
  /** The feasible nodes. */
  readonly positions: Int32Array;
  /** Each node's score so far. */
  readonly totals: Float64Array;
  /** The scores that are still to be added. */
  readonly scores: readonly Score[];
}

/** Both are indexed by the node's position. */
interface Ratings {
  /** The version of the node that was rated. */
  readonly versions: Float64Array;
  readonly totals: Float64Array;
}

interface Cache {
  readonly profile: Profile;
  /** By the plugins' keys. Null for a key that only one pod has had so far. */
  readonly ratings: Map<string, Ratings | null>;
  /** Space for the shortlist, to save allocations. One element per node. */
  readonly positions: Int32Array;
  readonly totals: Float64Array;
}

const rejected = -Infinity;

const caches = new WeakMap<ClusterView, Cache>();

/**
 * Finds the nodes that suit a pod from earlier searches. Null if a plain scan is needed. Ignores nominated pods. The
 * result is valid until the next call.
 */
export function searchCached(
  candidate: Candidate,
  view: ClusterView,
  profile: Profile,
  filters: readonly PreparedFilter[],
): Shortlist | null {
  if (view.ordered.length < schedulerLimits.cachedSearchNodesMin || profile.evaluate !== null) return null;
  // Fractions could round differently when the scores are added in another order.
  if (!profile.scores.every(({ weight }) => Number.isInteger(weight))) return null;
  const cachedFilters = filters.filter(({ filter }) => filter.cacheKey !== undefined);
  const cachedScores = profile.scores.filter(({ cacheKey }) => cacheKey !== undefined);
  const plugins = [...cachedFilters.map(({ filter }) => filter), ...cachedScores];
  const cache = cacheOf(view, profile);
  const ratings = ratingsFor(
    cache,
    JSON.stringify(plugins.map((each) => [each.name, each.cacheKey?.(candidate, view)])),
  );
  if (ratings === null) return null;

  function rate(node: NodeView): number {
    if (cachedFilters.some(({ check }) => check(node).length > 0)) return rejected;
    return cachedScores.reduce((sum, score) => sum + score.weight * (score.rate(candidate, [node], view)[0] ?? 0), 0);
  }
  const checks = filters.filter(({ filter }) => filter.cacheKey === undefined).map(({ check }) => check);
  const found = collect(view, sampleOf(view.ordered.length, view, profile), ratings, rate, checks, cache);
  const scores = profile.scores.filter((score) => score.cacheKey === undefined && !score.isUniform?.(candidate, view));
  return { positions: cache.positions.subarray(0, found), totals: cache.totals, scores };
}

/** Writes the feasible nodes of the sample and their cached scores to the cache's shortlist. Returns how many. */
function collect(
  { ordered, versions }: ClusterView,
  { order, enough }: Sample,
  ratings: Ratings,
  rate: (node: NodeView) => number,
  checks: readonly NodeCheck[],
  { positions, totals }: Cache,
): number {
  const bounds = checks.flatMap((check) => check.bounds ?? []);
  const others = checks.filter((check) => check.bounds === undefined);
  const { versions: rated, totals: known } = ratings;
  let found = 0;
  // Each bound narrows a whole batch in a tight loop of its own.
  for (let visited = 0; visited < order.length && found < enough; visited += enough) {
    const batch = order.subarray(visited, visited + enough);
    positions.set(batch, found);
    let end = found + batch.length;
    for (const bound of bounds) end = narrow(positions, found, end, bound);
    for (let at = found; at < end && found < enough; at++) {
      const position = positions[at] as number,
        version = versions[position] as number;
      if (rated[position] !== version) {
        known[position] = rate(ordered[position] as NodeView);
        rated[position] = version;
      }
      const total = known[position] as number;
      if (total === rejected || (others.length > 0 && !passes(others, ordered[position] as NodeView))) continue;
      positions[found] = position;
      totals[found++] = total;
    }
  }
  return found;
}

const passes = (checks: readonly NodeCheck[], node: NodeView): boolean =>
  checks.every((check) => check(node).length === 0);

/** Compacts the range to the nodes that are within the bound, and returns its new end. */
function narrow(
  positions: Int32Array,
  start: number,
  end: number,
  { pods, min, max, needsLabel }: DomainBound,
): number {
  const {
      counts,
      topology: { domains },
    } = pods,
    firstDomain = needsLabel ? 1 : 0;
  let kept = start;
  for (let at = start; at < end; at++) {
    const position = positions[at] as number,
      domain = domains[position] as number,
      count = counts[domain] as number;
    // A branch here would often be mispredicted.
    positions[kept] = position;
    kept += +(count >= min) & +(count <= max) & +(domain >= firstDomain);
  }
  return kept;
}

function cacheOf(view: ClusterView, profile: Profile): Cache {
  const { length } = view.ordered;
  let cache = caches.get(view);
  if (cache?.profile !== profile || cache.totals.length !== length) {
    cache = { profile, ratings: new Map(), positions: new Int32Array(length), totals: new Float64Array(length) };
    caches.set(view, cache);
  }
  return cache;
}

/** Null the first time: a pod that is unlike any other isn't worth the memory. */
function ratingsFor({ ratings, totals: { length } }: Cache, key: string): Ratings | null {
  const known = ratings.get(key);
  if (known) return known;
  if (known === undefined && ratings.size >= schedulerLimits.cachedPodShapesMax) ratings.clear();
  const created = known === null ? { versions: new Float64Array(length), totals: new Float64Array(length) } : null;
  ratings.set(key, created);
  return created;
}
