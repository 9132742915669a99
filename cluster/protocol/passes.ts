// A write goes over its object some twenty times: to decode, default, merge, compare and validate it. Together these
// passes can take a second, so the verbs are generators that yield between them, and the peer pauses large writes there.

/** Yields between two passes, with the number of values in the object where it has just learnt that. */
export type Passes<Result> = Generator<number | void, Result, void>;

/** The same function without its pauses. */
export type AtOnce<Paused> = Paused extends (...given: infer Given) => Passes<infer Result>
  ? (...given: Given) => Result
  : never;

/** For `yield* pass(work())`, which allows a pause after the work. */
export function* pass<Result>(result: Result): Passes<Result> {
  yield;
  return result;
}

export function valuesIn(value: unknown): number {
  if (typeof value !== 'object' || value === null) return 1;
  let count = 1;
  if (Array.isArray(value)) for (const item of value) count += valuesIn(item);
  else for (const name in value) count += valuesIn((value as Readonly<Record<string, unknown>>)[name]);
  return count;
}
