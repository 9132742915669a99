// Bounds of restore points.

export const pointLimits = {
  /** Points that a namespace keeps. A new one replaces the oldest. */
  pointsMax: 5,
  /** The volumes that a restore replaced fill the nodes' disks, so only those of this many restores are kept. */
  keptRestoresMax: 2,
  /** How long points and replaced volumes are kept. */
  ageMsMax: 14 * 24 * 3_600_000,
  /** Claims in one point. Each holds a process and a snapshot on its node until it is uploaded. */
  claimsMax: 20,
  /** Points of one namespace that may be uploading at once, for the same reason. */
  uploadsMax: 2,
  /** Only a backup prunes the repository. This limits the points that a colleague adds in between. */
  betweenBackupsMax: 30,
  /** Unless the project requires a point: how long it may pause a pod, and delay a deployment. */
  pauseMsMax: 2_000,
  delayMsMax: 60_000,
} as const;
