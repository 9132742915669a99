// Limits of measuring the use of GPUs.

export const gpuUseLimits = {
  /** Requests this close together share one sample, which starts `nvidia-smi` twice. */
  freshMs: 2_000,
  /** A request waits this long for a new sample, so that a slow or hung driver delays no scrape. */
  waitMs: 2_000,
  /** After that it gets the last sample, if that is younger than this. It covers a scrape's usual interval. */
  keptMs: 70_000,
  /** Time for a node to answer. A node that has just failed delays `shoal status` by no more. */
  answerMs: 3_000,
  /** The nodes that one request asks. */
  nodesMax: 64,
  /** The processes of one sample, each of which costs a read in /proc. */
  processesMax: 1_024,
} as const;
