// Limits of resource quotas.

export const quotaLimits = {
  /** Usages of quotas kept for all objects alike; found out in one event (10 µs each); all counted anew. */
  quotaUsagesKept: 4_096,
  quotaObjectsPerTurn: 500,
  quotaResyncMs: 300_000,
} as const;
