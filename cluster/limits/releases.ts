// Limits of the releases that a compose project remembers. Those that a plain rollback needs are kept beyond them.

export const releaseLimits = {
  /** As many as a Deployment keeps revisions, because the image store keeps a built image only for those. */
  succeededMax: 10,
  /** Counted separately, so that a run of failures doesn't push out the releases that worked. */
  failedMax: 5,
  /** Of the whole record. Every member holds it in memory, and each deployment writes it twice. */
  bytesMax: 256 * 1024,
  /** Of the reason why a release failed. */
  failureCharsMax: 300,
  /** The ends of deployments and rollbacks that the timeline shows: a week of a busy project's. */
  eventsMax: 50,
} as const;
