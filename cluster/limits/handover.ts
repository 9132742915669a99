// Limits of the planned handover of a deployed service.

export const handoverLimits = {
  /** How long new connections wait for the successor. */
  holdMs: 30_000,
  /** The last pod gets its stop signal this much later, so that every node holds by then, and short requests finish. */
  pauseMs: 2_000,
  /** A connection gets through at its next SYN, and Linux sends the first one after `holdMs` at 31 or 35 s. */
  dialSeconds: 38,
} as const;
