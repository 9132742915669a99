// A failure that the protocol tells apart from others.

import type { StorageFailure } from '../../../cluster/ports/replicated-storage.ts';

export class EngineError extends Error {
  readonly reason: NonNullable<StorageFailure['reason']>;

  constructor(reason: NonNullable<StorageFailure['reason']>, message: string) {
    super(message);
    this.reason = reason;
  }
}
