// A bounded cache for pure functions of short texts that repeat, such as field paths and quantities.

/** Clients choose some of the keys, so both their number and their length, in characters, are bounded. */
const entriesMax = 1_024, keyLengthMax = 256;

/** Callers share the results and must not change them. */
export function memoize<T extends NonNullable<unknown> | null>(compute: (key: string) => T): (key: string) => T {
  const results = new Map<string, T>();
  return (key) => {
    if (key.length > keyLengthMax) return compute(key);
    let result = results.get(key);
    if (result !== undefined) return result;
    if (results.size >= entriesMax) results.clear();
    // A substring keeps the text that it was cut from alive, and that may be a whole request body.
    const copy = key.split('').join('');
    result = compute(copy);
    results.set(copy, result);
    return result;
  };
}
