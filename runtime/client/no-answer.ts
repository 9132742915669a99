// The error of a request that got no answer.

export class NoAnswer extends Error {
  /** If true, the request may have taken effect. */
  readonly wasSent: boolean;

  /** A host has rejected the connection, so it is up. */
  readonly isRefused: boolean;

  constructor(message: string, wasSent: boolean, isRefused = false) {
    super(message);
    this.wasSent = wasSent;
    this.isRefused = isRefused;
  }
}
