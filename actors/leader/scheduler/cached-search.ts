// Finds the same feasible nodes and scores as a plain scan, without running the plugins on every node.
//
// Most filters and scores depend only on the node and on a few fields of the pod. Their combined result is kept per
// node for all pods that agree in those fields, and recomputed only for nodes that have changed. Affinity and
// spreading become comparisons in arrays of counts.

import { schedulerLimits } from '../../../cluster/limits/scheduler.ts';
import type { Candidate } from '../../../cluster/objects/requests.ts';
import type { DomainBound, NodeCheck, PreparedFilter, Score } from './plugin.ts';
import type { Profile } from './profile.ts';
import { sampleOf } from './sample.ts';
import type { Sample } from './sample.ts';
import type { ClusterView, NodeView } from './view.ts';

export interface Shortlist {
  readonly nodes: readonly NodeView[];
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
  /** Holds the shortlist's totals, to save an allocation per pod. One element per node. */
  readonly scratch: Float64Array;
}

const rejected = -Infinity;

const caches = new WeakMap<ClusterView, Cache>();

/** Null if a plain scan is needed. Ignores nominated pods. The result is valid until the next call. */
export function searchCached(
  candidate: Candidate, view: ClusterView, profile: Profile, filters: readonly PreparedFilter[],
): Shortlist | null {
  if (view.ordered.length < schedulerLimits.cachedSearchNodesMin || profile.evaluate !== null) return null;
  // Fractions could round differently when the scores are added in another order.
  if (!profile.scores.every(({ weight }) => Number.isInteger(weight))) return null;
  const cachedFilters = filters.filter(({ filter }) => filter.cacheKey !== undefined);
  const cachedScores = profile.scores.filter(({ cacheKey }) => cacheKey !== undefined);
  const plugins = [...cachedFilters.map(({ filter }) => filter), ...cachedScores];
  const cache = cacheOf(view, profile);
  const ratings = ratingsFor(cache, JSON.stringify(plugins.map((each) => [each.name, each.cacheKey?.(candidate, view)])));
  if (ratings === null) return null;

  function rate(node: NodeView): number {
    if (cachedFilters.some(({ check }) => check(node).length > 0)) return rejected;
    return cachedScores.reduce((sum, score) => sum + score.weight * (score.rate(candidate, [node], view)[0] ?? 0), 0);
  }
  const checks = filters.filter(({ filter }) => filter.cacheKey === undefined).map(({ check }) => check);
  const nodes = collect(view, sampleOf(view.ordered.length, view, profile), ratings, rate, checks, cache.scratch);
  const scores = profile.scores.filter((score) => score.cacheKey === undefined && !score.isUniform?.(candidate, view));
  return { nodes, totals: cache.scratch, scores };
}

/** Returns the feasible nodes of the sample, and writes their cached scores to `totals`. */
function collect(
  { ordered, versions }: ClusterView, { start, stride, enough }: Sample, ratings: Ratings,
  rate: (node: NodeView) => number, checks: readonly NodeCheck[], totals: Float64Array,
): readonly NodeView[] {
  const bounds = checks.flatMap((check) => check.bounds ?? []);
  const others = checks.filter((check) => check.bounds === undefined);
  const count = ordered.length, feasible: NodeView[] = [];
  for (let left = count, at = start; left > 0 && feasible.length < enough; left--, at += stride) {
    if (at >= count) at -= count;
    if (!isWithin(bounds, at)) continue;
    const node = ordered[at] as NodeView, version = versions[at] as number;
    if (ratings.versions[at] !== version) {
      ratings.totals[at] = rate(node);
      ratings.versions[at] = version;
    }
    const total = ratings.totals[at] as number;
    if (total === rejected || (others.length > 0 && !passes(others, node))) continue;
    totals[feasible.length] = total;
    feasible.push(node);
  }
  return feasible;
}

const passes = (checks: readonly NodeCheck[], node: NodeView): boolean =>
  checks.every((check) => check(node).length === 0);

function isWithin(bounds: readonly DomainBound[], position: number): boolean {
  for (let at = 0; at < bounds.length; at++) {
    const { pods, min, max, needsLabel } = bounds[at] as DomainBound;
    const domain = pods.topology.domains[position] as number, count = pods.counts[domain] as number;
    if (count < min || count > max || (domain === 0 && needsLabel)) return false;
  }
  return true;
}

function cacheOf(view: ClusterView, profile: Profile): Cache {
  let cache = caches.get(view);
  if (cache?.profile !== profile || cache.scratch.length !== view.ordered.length) {
    cache = { profile, ratings: new Map(), scratch: new Float64Array(view.ordered.length) };
    caches.set(view, cache);
  }
  return cache;
}

/** Null the first time: a pod that is unlike any other isn't worth the memory. */
function ratingsFor({ ratings, scratch: { length } }: Cache, key: string): Ratings | null {
  const known = ratings.get(key);
  if (known) return known;
  if (known === undefined && ratings.size >= schedulerLimits.cachedPodShapesMax) ratings.clear();
  const created = known === null ? { versions: new Float64Array(length), totals: new Float64Array(length) } : null;
  ratings.set(key, created);
  return created;
}
