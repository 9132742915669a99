// Remembers an answer about an image, so that services which share the image don't ask, pull or push twice.

/** Only the first argument tells questions apart. */
export function once<Rest extends unknown[], T>(
  ask: (image: string, ...rest: Rest) => T,
): (image: string, ...rest: Rest) => T {
  const answers = new Map<string, T>();
  return (image, ...rest) => {
    if (!answers.has(image)) answers.set(image, ask(image, ...rest));
    return answers.get(image) as T;
  };
}
