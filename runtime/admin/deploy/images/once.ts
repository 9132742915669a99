// Memoizes an operation on an image, so that services which share the image don't inspect, pull or push it twice.

/** Memoizes `ask`, with only its first argument as the cache key. */
export function once<Rest extends unknown[], T>(
  ask: (image: string, ...rest: Rest) => T,
): (image: string, ...rest: Rest) => T {
  const answers = new Map<string, T>();
  return (image, ...rest) => {
    if (!answers.has(image)) answers.set(image, ask(image, ...rest));
    return answers.get(image) as T;
  };
}
