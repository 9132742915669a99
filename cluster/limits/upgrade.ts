// Bounds of upgrades.

export const upgradeLimits = {
  /** How long every member must support a level before it turns on by itself: time to roll back or to hold it. */
  activationDelayMs: 300_000,
  /** How long a member's confirmation counts. Long enough to ask again twice after a lost message. */
  confirmationMs: 3_000,
} as const;
