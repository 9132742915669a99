// Long pure work of a request, such as CEL rules, done in slices. The API treats it like a call to a webhook: it
// returns `Wanted`, its caller finishes the work between other events, and the API then runs again and finds the result.

import { sameContent } from '../canonical.ts';
import { computationLimits } from '../limits/computations.ts';
import { Wanted } from './call.ts';
import type { Callout } from './call.ts';
import type { ApiContext } from './request.ts';

/** Yields wherever it may be paused, with the units of work done since the last yield. */
export type Sliced<Result> = Generator<number, Result, void>;

/** What one run of the API sees of its request's computations. */
export type Compute = <Result>(key: string, inputs: unknown, work: () => Sliced<Result>) => Result | Wanted;

export interface Computations {
  /** Call once for each run of the API. */
  forRun(): Compute;
  /** Does one slice. Returns whether all work is done. */
  advance(): boolean;
}

interface Computation {
  readonly inputs: unknown;
  readonly work: Sliced<unknown>;
  /** Returns what the work returned, or throws what it threw. */
  outcome: (() => unknown) | null;
}

/** Stands for a request's unfinished computations among the calls that it waits for. It is never sent. */
export const computing = { key: 'computing', uid: '', addresses: [] } as unknown as Callout;

/**
 * The result of `work`, or `Wanted` if it takes long. `key` names the work within its request, and a result is used
 * only for equal `inputs`. Where the context can't wait, all of it is done at once.
 */
export function compute<Result>(
  { answers }: Pick<ApiContext, 'answers'>,
  key: string,
  inputs: unknown,
  work: () => Sliced<Result>,
): Result | Wanted {
  return answers?.compute === undefined ? finish(work()) : answers.compute(key, inputs, work);
}

export function finish<Result>(work: Generator<unknown, Result, void>): Result {
  for (;;) {
    const step = work.next();
    if (step.done === true) return step.value;
  }
}

export function createComputations(): Computations {
  const byKey = new Map<string, readonly Computation[]>();
  const unfinished: Computation[] = [];

  function forRun(): Compute {
    let left: number = computationLimits.inlineUnits;
    return <Result>(key: string, inputs: unknown, start: () => Sliced<Result>): Result | Wanted => {
      const earlier = byKey.get(key) ?? [];
      const known = earlier.find((each) => sameContent(each.inputs, inputs));
      if (known !== undefined) return known.outcome === null ? new Wanted([computing]) : (known.outcome() as Result);
      const work = start();
      do {
        const step = work.next();
        if (step.done === true) return step.value;
        left -= step.value;
      } while (left > 0);
      const computation = { inputs, work, outcome: null };
      byKey.set(key, [computation, ...earlier].slice(0, computationLimits.resultsPerKeyMax));
      unfinished.push(computation);
      return new Wanted([computing]);
    };
  }

  function advance(): boolean {
    let left: number = computationLimits.sliceUnits;
    for (let next = unfinished[0]; next !== undefined && left > 0; next = unfinished[0]) {
      left -= stepOf(next);
      if (next.outcome !== null) unfinished.shift();
    }
    return unfinished.length === 0;
  }

  return { forRun, advance };
}

function stepOf(computation: Computation): number {
  try {
    const step = computation.work.next();
    if (step.done !== true) return step.value;
    computation.outcome = () => step.value;
  } catch (error) {
    // The next run of the API throws it, where it ends only that request.
    computation.outcome = () => {
      throw error;
    };
  }
  return 0;
}
