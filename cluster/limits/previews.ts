// Limits of previews that their grant doesn't set.

export const previewLimits = {
  /** A container without limits of its own gets this share of its preview's, which leaves room for a rolling update. */
  containerShare: 1 / 8,
  podsMax: 30,
  /** A pod that is stopping holds up the expiry, and drains. */
  graceSecondsMax: 300,
  claimsMax: 20,
  /** Each may need a certificate, and the cluster keeps only so many. */
  hostsMax: 10,
  /** Every member holds all objects in memory. These bound those of one preview, and those of all by the state's limit. */
  stateBytesMax: 16 * 2 ** 20,
  stateShare: 1 / 4,
  /** A preview's age is stored this often. A new leader loses the time since. */
  ageStepMs: 3_600_000,
  lifetimeMsMin: 600_000,
} as const;
