// Limits of a drain: the time for which a deployed service's old pod keeps serving before its stop signal.

export const drainLimits = {
  /** The longest drain. A stopping pod keeps serving until every node and proxy has dropped it. */
  seconds: 5,
  /** The leader asks every node about each pod. A larger cluster sends no questions, and its drains take the full time. */
  nodesMax: 64,
  /** The pods that the leader asks about at one time, and so the questions that a node holds. */
  podsMax: 64,
  /** How often a pod that no rule leads to is checked for open connections. */
  socketCheckMs: 100,
} as const;
