// Limits of the volumes that the cluster keeps after their claims are deleted.

export const volumeKeepingLimits = {
  /** How long such a volume is kept. */
  hours: 24,
  /** The most that a namespace keeps, because no quota counts them. A further one replaces the oldest. */
  perNamespaceMax: 40,
  /** The most of a claim's labels and annotations that its kept volume remembers, in characters of JSON. */
  metadataCharsMax: 32_768,
} as const;
