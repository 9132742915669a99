// The Service agent passes the same object for a route that hasn't changed, so work per route can be cached by identity.

/** Computes the result once for each object, and keeps it as long as the object lives. */
export function memoize<K extends object, V extends object>(compute: (key: K) => V): (key: K) => V {
  const results = new WeakMap<K, V>();
  return (key) => {
    let result = results.get(key);
    if (result === undefined) {
      result = compute(key);
      results.set(key, result);
    }
    return result;
  };
}
