// A failure that the protocol tells apart from others.

import type { StorageFailure } from '../../../cluster/ports/replicated-storage.ts';

export class EngineError extends Error {
  readonly details: Pick<StorageFailure, 'reason' | 'node'>;

  constructor(reason: NonNullable<StorageFailure['reason']> | null, message: string, node?: string) {
    super(message);
    this.details = { ...(reason !== null && { reason }), ...(node !== undefined && { node }) };
  }
}
