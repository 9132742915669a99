// A cache for pure functions of short texts that repeat, such as field paths and quantities, or of immutable objects.

/** Clients choose some of the keys, so both their number and their length, in characters, are bounded. */
const entriesMax = 1_024,
  keyLengthMax = 256;

type Result = NonNullable<unknown> | null;

/**
 * Callers share the results and must not change them. An object is known by its identity, and its result is kept as
 * long as it lives.
 */
export function memoize<T extends Result>(compute: (key: string) => T): (key: string) => T;
export function memoize<Key extends object, T extends Result>(compute: (key: Key) => T): (key: Key) => T;
export function memoize<Key extends string | object, T extends Result>(compute: (key: Key) => T): (key: Key) => T {
  const byText = new Map<string, T>(),
    byObject = new WeakMap<object, T>();
  return (key) => {
    if (typeof key !== 'string') {
      let result = byObject.get(key);
      if (result === undefined) byObject.set(key, (result = compute(key)));
      return result;
    }
    if (key.length > keyLengthMax) return compute(key);
    let result = byText.get(key);
    if (result !== undefined) return result;
    if (byText.size >= entriesMax) byText.clear();
    // A substring keeps the text that it was cut from alive, and that may be a whole request body.
    const copy = key.split('').join('');
    result = compute(copy as Key);
    byText.set(copy, result);
    return result;
  };
}

/** A short list costs less to go through again than to remember. */
const longListMin = 16;

/** For lists of which most are short and seen once, such as the changes of one write. */
export function memoizeLong<Item, T extends Result>(
  compute: (list: readonly Item[]) => T,
): (list: readonly Item[]) => T {
  const remembered = memoize(compute);
  return (list) => (list.length < longListMin ? compute(list) : remembered(list));
}
