// Keeps a result that takes a scan of the cluster for as long as the view is unchanged. The planner runs every few
// seconds, and most of its searches find the cluster as the last one left it.

import type { ClusterView } from '../scheduler/view.ts';
import type { Search } from './search.ts';

/** `versionOf` must change whenever the result of `compute` could. */
export function keptWhile<T>(
  versionOf: (view: ClusterView) => number | string,
  compute: (search: Search) => T,
): (search: Search) => T {
  const kept = new WeakMap<ClusterView, { readonly version: number | string; readonly result: T }>();
  return (search) => {
    const version = versionOf(search.view);
    const known = kept.get(search.view);
    if (known?.version === version) return known.result;
    const result = compute(search);
    kept.set(search.view, { version, result });
    return result;
  };
}
