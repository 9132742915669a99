// Bounds of notifications. The sum of the waits keeps a message within two minutes of its cause.

export const notificationLimits = {
  /** How often a member looks at the problems while a webhook or a heartbeat is set. */
  reviewMs: 5_000,
  /** A problem must have lasted, or been gone, this long. Restarts and elections take less. */
  settleMs: 20_000,
  /** More changes than this within `stormMs` are sent as one summary, and summaries are this far apart. */
  singlesMax: 5,
  stormMs: 60_000,
  heartbeatMs: 60_000,
  timeoutMs: 10_000,
  retryMsMin: 5_000,
  retryMsMax: 60_000,
  /** The longest pause that a receiver can ask for with Retry-After. */
  retryAfterMsMax: 600_000,
  /** After this many errors that the message may have caused, it is set aside. That takes just over a minute. */
  attemptsPerMessageMax: 5,
  /** How often a notice that was set aside is offered again. */
  refusedRetryMs: 600_000,
  /** A problem's end is given up after this many refusals. Its start is offered for as long as the problem lasts. */
  refusedEndsMax: 6,
  /** The record of what was sent is one object. Further problems of a reason wait until earlier ones end. */
  problemsPerReasonMax: 200,
  /** Problems whose fields one message carries. */
  problemsPerMessageMax: 100,
  /** Slack cuts a text at 4,000 characters. */
  textCharsMax: 3_500,
  /** Discord refuses a longer text. */
  discord: { textCharsMax: 2_000 },
  /** Teams drops a message of over 28 KB, after its workflow has answered with success. */
  teams: { bodyBytesMax: 28_000 },
  /** ntfy refuses a longer text, and JSON of 128 KiB or more. */
  ntfy: { textBytesMax: 4_096, bodyBytesMax: 131_000 },
  messageCharsMax: 1_000,
  nameCharsMax: 63,
  /** Any colleague can deploy, so messages about releases are this far apart, and name at most this many. */
  releasePauseMs: 10_000,
  releasesPerMessageMax: 10,
} as const;
