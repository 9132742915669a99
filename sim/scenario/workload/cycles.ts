// Finds a shortest cycle among the dependencies of transactions.

/** `from` must come before `to`. Adya calls the first three kinds ww, wr and rw. */
export interface Dependency<T> {
  readonly kind: 'write' | 'read' | 'miss' | 'time';
  readonly from: T;
  readonly to: T;
  readonly reason: string;
}

type Path<T> = readonly Dependency<T>[];

/**
 * Snapshot isolation allows exactly the cycles that have two misses in a row (Cerone and Gotsman, "Analysing Snapshot
 * Isolation", 2016). With `allowsTwoMisses`, those don't count.
 */
export function shortestCycle<T>(dependencies: Path<T>, allowsTwoMisses: boolean): Path<T> | undefined {
  const leaving = Map.groupBy(dependencies, ({ from }) => from);
  let shortest: Path<T> | undefined;
  for (const start of leaving.keys()) {
    const cycle = shortestFrom(start, leaving, allowsTwoMisses);
    if (cycle !== undefined && cycle.length < (shortest?.length ?? Infinity)) shortest = cycle;
  }
  return shortest;
}

/**
 * A breadth-first search. A cycle without two misses in a row has some dependency that is no miss, so it suffices to
 * find those that end with one.
 */
function shortestFrom<T>(start: T, leaving: ReadonlyMap<T, Path<T>>, allowsTwoMisses: boolean): Path<T> | undefined {
  const restricts = (last: Dependency<T> | undefined): boolean => allowsTwoMisses && last?.kind === 'miss';
  const reached = { freely: new Set([start]), byMiss: new Set<T>() };
  const queue: Path<T>[] = [[]];
  for (const path of queue) {
    const last = path.at(-1);
    for (const next of leaving.get(last?.to ?? start) ?? []) {
      if (restricts(last) && restricts(next)) continue;
      if (next.to === start && !restricts(next)) return [...path, next];
      const known = restricts(next) ? reached.byMiss : reached.freely;
      if (known.has(next.to)) continue;
      known.add(next.to);
      queue.push([...path, next]);
    }
  }
  return undefined;
}
