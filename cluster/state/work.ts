// Counts the objects that readers take from states, so that long work can be cut into slices without a clock.
//
// Only the difference between two readings within one event means anything.

let visited = 0;

export const objectsVisited = (): number => visited;

export function countVisits(objects: number): void {
  visited += objects;
}

/** For filling a cache. Whether that is needed depends on earlier readers, and must not change where a slice ends. */
export function uncounted<T>(compute: () => T): T {
  const before = visited;
  try {
    return compute();
  } finally {
    visited = before;
  }
}
