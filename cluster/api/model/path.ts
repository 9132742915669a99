// Splits a request's path. Fairness, authorization and routing each ask in turn, so the last result is kept.

let lastPath = '',
  lastSegments: readonly string[] | null = [];

/** The decoded segments that aren't empty, or null if the percent-encoding is invalid. */
export function pathSegments(path: string): readonly string[] | null {
  if (path === lastPath) return lastSegments;
  const segments = path.split('/').filter((segment) => segment !== '');
  lastPath = path;
  try {
    lastSegments = path.includes('%') ? segments.map(decodeURIComponent) : segments;
  } catch {
    lastSegments = null;
  }
  return lastSegments;
}
