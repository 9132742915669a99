// The bounds of a search for crash states. Times are simulated. docs/reference/crash-states.md names those that users meet.

export const crashLimits = {
  /** A service gets this long to come up, besides what its probes allow. */
  startMs: 60_000,
  /** Likewise a Job or an init container to end. */
  jobMs: 300_000,
  /** A container is given up if a start fails that began this long after its first failure. It outlasts most stale locks. */
  retryMs: 60_000,
  /** A recovery may fail long after the port is open, so a service must have run this long before a state passes. */
  watchMs: 30_000,
  /** Programs that wake more often than this during that time cost about as much to watch as to start. */
  cheapWatchTurnsMax: 200,
  /** A service counts as up once it has stayed so for this long. Without a health check or a port, it takes longer. */
  steadyMs: 1_000,
  steadyUncheckedMs: 5_000,
  /** A phase ends once the programs have been quiet for that long, or else after this. */
  settleMs: 5_000,
  settleUncheckedMs: 30_000,
  stepMs: 60_000,
  lookMs: 20_000,
  /** Some applications migrate their database at the first request, which a second one would disturb. */
  firstLookMs: 120_000,
  /** A program may answer before it has recovered, so a wrong answer is asked for again after these pauses. */
  lookPausesMs: [2_000, 10_000],
  /** From a crash until the next boot. */
  downMs: 20_000,
  /** Of a step's or a look's output. */
  answerCharactersMax: 262_144,
  /** The last printed lines that a boot keeps, and their length. */
  linesMax: 200,
  lineCharactersMax: 500,
} as const;
