// Limits of work that is done in slices. A unit is one of CEL's cost or one step of its meter: about 0.2 µs.

export const computationLimits = {
  /** Done within the request's own event. Ordinary rules and policies need less, and never wait. */
  inlineUnits: 10_000,
  /** Done in each later event: about 10 ms. */
  sliceUnits: 50_000,
  /** An expression can be paused this often. Resuming it costs a walk from its root. */
  pauseUnits: 5_000,
  /** The value of a subexpression that took this much is kept, so that resuming doesn't compute it again. */
  keptUnitsMin: 64,
  /** A search for a pattern that may take more steps than this, up to about 50 ms, runs in slices too. */
  wholeSearchStepsMax: 10_000,
  /** One run of the API may do the same work on several versions of an object: before and after conversions or webhooks. */
  resultsPerKeyMax: 4,
  /** One slice in this many goes to the other requests in turn, and the rest to the oldest. */
  sharedSliceEvery: 4,
  /** A write of an object with more values waits its turn among the large ones. */
  inlineValuesMax: 2_000,
  /** A large write pauses once its passes have visited this many values, which takes about 10 ms. */
  valuesPerEvent: 15_000,
} as const;
