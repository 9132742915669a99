// The kinds of fault that a search of programs draws.

export const usualChaosKinds = [
  'power-cuts',
  'crashes',
  'clean-stops',
  'long-outages',
  'pauses',
  'holds',
  'partitions',
  'long-partitions',
  'bad-networks',
  'slow-disks',
] as const;

/** Sound programs survive these too. A search draws them in runs of their own, if the scenario has a workload. */
export const workloadChaosKinds = ['lost-replies', 'reply-crashes', 'reply-pauses', 'long-stops'] as const;

/** Sound programs may fail under these, so they are drawn only when asked for. */
export const optionalChaosKinds = ['clock-jumps', 'full-disks', 'failing-disks', 'damaged-files'] as const;

export const chaosKinds = [...usualChaosKinds, ...workloadChaosKinds, ...optionalChaosKinds] as const;

export type OptionalChaosKind = (typeof optionalChaosKinds)[number];
export type ChaosKind = (typeof chaosKinds)[number];
