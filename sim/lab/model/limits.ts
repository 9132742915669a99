// Bounds of experiments. They turn a mistaken unit into an error instead of an exhausted heap.

import { scenarioLimits } from '../../scenario/limits.ts';

export const labLimits = {
  /** Nodes of one cluster. */
  nodesMax: 100_000,
  gpusPerNodeMax: 1_024,
  /** Replicas of one run, at about 2 kB each. */
  replicasMax: 1_000_000,
  /** Pods of one gang. */
  gangPodsMax: 100_000,
  /** The highest priority that Kubernetes gives to users. */
  priorityMax: 1_000_000_000,
  /**
   * Limits the rows that one run adds to a detail table. A row takes about 60 bytes, and a run's serialized result must
   * fit in one JavaScript string.
   */
  rowsPerRunDefault: 10_000,
  rowsPerRunMax: 2_000_000,
  /** Node outages of one run. */
  outagesMax: 2_000_000,
  /** The factor of a slow node, as in scenarios. */
  slowdownMax: 1_000_000,
  /** A policy is called once in each window for each running task. */
  progressWindowMsMin: 1_000,
  /** Runs of one experiment; each leaves a file. */
  runsMax: 100_000,
  /** Values of a sweep; each is a point of its plots. */
  sweepValuesMax: 50,
  /** Nodes of a run that the full simulator repeats. Larger ones take hours. */
  verifiedNodesMax: 100,
  traceBytesMax: scenarioLimits.traceBytesMax,
  preambleLinesMax: scenarioLimits.preambleLinesMax,
  /** Node states whose FGD scores are cached. */
  fgdStatesMax: 20_000,
  /** How much a thread's heap may grow before the thread is replaced. Node never frees a module that it has imported. */
  threadGrowthBytesMax: 128 * 2 ** 20,
  /** A run follows its tasks until this many times its duration has passed, and warms up for at most as long. */
  durationsMax: 10,
  /** A file of outages that spans less of the run probably ends early, or has the wrong unit or origin. */
  traceShareMin: 0.5,
  /** A run's result keeps this many sums of its outages' costs. Two seeds then have enough for a verdict. */
  costBinsMax: 32,
  /** Points of a run's curve. */
  curvePoints: 130,
  /** Bytes of the files sent with a Job: a ConfigMap holds 1 MiB. */
  jobFilesBytesMax: 2 ** 20,
} as const;
