// Limits of restore points: the snapshots of a project's volumes that are taken before a deployment or a rollback.

export const pointLimits = {
  /** The most restore points that a namespace keeps. A new point replaces the oldest. */
  pointsMax: 5,
  /**
   * The volumes that a restore replaced are kept for only this many recent restores, because they use the nodes' disk
   * space.
   */
  keptRestoresMax: 2,
  /** The most restores whose replaced volumes are set aside at once, because no restore point has their data. */
  unsavedRestoresMax: 5,
  /** How long restore points are kept, and the old volumes that a restore has replaced. */
  ageMsMax: 14 * 24 * 3_600_000,
  /**
   * The most claims in one restore point. Each claim ties up a process and a snapshot on its node until it is uploaded.
   */
  claimsMax: 20,
  /**
   * The most restore points of one namespace that may upload at once. Each upload ties up processes and snapshots on
   * nodes.
   */
  uploadsMax: 2,
  /**
   * The most restore points that a namespace may take between two backups, because only a backup prunes the repository.
   */
  betweenBackupsMax: 30,
  /** After this long, a deployment goes on if its point is optional, or has its instant and is only being copied. */
  delayMsMax: 60_000,
  /**
   * A project's lock that has not been renewed for this long belongs to a command that was killed, and holds no point on
   * the nodes. It is generous, because the renewals carry the time of the owner's computer.
   */
  abandonedLockMs: 3_600_000,
  /** An automatic rollback takes no data back from a point whose volumes were taken further apart than this. */
  gapMsMax: 5_000,
} as const;
