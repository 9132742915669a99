// Runs a command's independent steps side by side.

export type Limiter = <T>(work: () => Promise<T>) => Promise<T>;

/** Returns a function that runs `work` as soon as fewer than `max` of its calls are running, in the order of the calls. */
export function createLimiter(max: number): Limiter {
  const waiting: (() => void)[] = [];
  let running = 0;
  return async (work) => {
    if (running < max) running += 1;
    else await new Promise<void>((resolve) => waiting.push(resolve));
    try {
      return await work();
    } finally {
      const next = waiting.shift();
      if (next === undefined) running -= 1;
      else next();
    }
  };
}

/** Like `Promise.all`, but lets every step end before it rejects, so that none outlives the command's lock or connection. */
export async function allEnded<T>(steps: readonly Promise<T>[]): Promise<T[]> {
  await Promise.allSettled(steps);
  return Promise.all(steps);
}

/** Marks a promise that is awaited only later, or never, so that an early rejection doesn't end the process. */
export function ahead<T>(promise: Promise<T>): Promise<T> {
  promise.catch(() => undefined);
  return promise;
}
