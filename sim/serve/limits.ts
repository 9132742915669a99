// Bounds and waiting times of served clusters and of operator tests. Times are real unless they say otherwise.

export const serveLimits = {
  /** Time between turns of the simulation while clients are active, and while they are not. */
  activeTickMs: 1,
  idleTickMs: 20,
  /** Clients count as active for this long after a request: long enough for a write to commit. */
  activeMs: 30,
  /** Simulated time of one skip. A day takes minutes to simulate. */
  skipMsMax: 86_400_000,
} as const;

export const operatorLimits = {
  /** One tick counts for at most this much, so that a starved simulator doesn't mistake its own pause for silence. */
  tickMsMax: 50,
  /** A pause of the simulator that may outlast the operator's timeouts. A run that fails after one is made again. */
  stallMs: 3_000,
  /** How much a tick counts while the program is working. Above zero, so that a program that spins or polls settles. */
  busyWeight: 0.2,
  /** Silence after which simulated time is skipped: a controller reacts to an event well within it. */
  reactionMs: 60,
  /** Simulated time skipped at once. The program may see everything within it as one burst. */
  skipSliceMs: 100,
  /** Simulated time in which the built-in controllers finish reacting to each other. */
  clusterQuietMs: 2_000,
  /** Simulated time without a change, beyond known delays, after which unready pods count as stuck. */
  clusterStuckMs: 60_000,
  /** Simulated time skipped in one step, beyond its own length. Crash loops would otherwise go on for ever. */
  stageSkipMsMax: 900_000,
  /** Simulated time that follows a scenario's last node fault: enough to detect it and to move pods. */
  afterFaultMs: 60_000,
  /** Silence that ends a step once the cluster is as in the clean runs: before the fault, and after it. */
  briefMs: 200,
  afterFaultBriefMs: 1_000,
  /** A difference is reported only after this many times `--settle` of silence. kopf retries after a minute. */
  patienceFactor: 15,
  /** A lagging watch catches up after this many writes, or after `briefMs` without any. */
  lagWritesMax: 10,
  /** Silence after which a `wait` of a clean run fails. Many operators poll every 30 s. */
  waitMs: 35_000,
  /** Time for the program's first request. */
  connectMs: 30_000,
  /** Time for one step, beyond the waiting times, after which the program counts as never settling. */
  stageMsMax: 60_000,
  /** A hot loop: this many writes to one object in a row, over at least this time, at this rate or more. */
  hotWrites: 40,
  hotMs: 3_000,
  hotWritesPerSecond: 3,
  /** Exits after a fault that are answered with a restart, as a kubelet would, and the pause before each. */
  restartsMax: 5,
  restartMs: 200,
  /** Faults that are tried even if the clean runs have used up the budget, so that a slow machine doesn't pass a test unseen. */
  faultsMin: 5,
  /** Stages of a scenario. Each costs `--settle` in every clean run. */
  stagesMax: 200,
  /** Bytes of the program's output kept for one run, and characters of it shown in a message. */
  outputBytesMax: 20 * 1024 * 1024,
  outputTailChars: 1_500,
  /** Different refusals kept for one run, and characters of a refusal or a logged error. */
  refusalsMax: 50,
  errorCharsMax: 500,
  /** Differences, and writes after the fault, shown in one finding. */
  linesShownMax: 6,
} as const;
