// Limits of the samples that nodes keep for the dashboard's graphs.

const minuteMs = 60_000;

export const usageHistoryLimits = {
  /** How often a node takes a reading, and the period whose readings it stores as one sample. */
  readingMs: minuteMs,
  sampleMs: 5 * minuteMs,
  /** A week and today, at up to 6 MB each. A day that is full gets no more samples, and so shows a gap. */
  days: 8,
  dayBytesMax: 6_000_000,
  /** The services and volumes of one project in a sample, so that it can't fill the day by itself. */
  seriesMax: 150,
  /** Why a container ended. */
  causeCharsMax: 120,
  /** Requests for graphs that wait for one node's disk, and for how long. */
  readsMax: 8,
  readMs: 8_000,
  /** The nodes that are asked for one project's graphs. Those that have run its pods come first. */
  nodesMax: 50,
  /** The page of Traefik's counters has a line for each site, status and method. */
  countersBytesMax: 16 * 1024 * 1024,
  countersMs: 20_000,
} as const;
