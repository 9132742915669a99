// A failure that the protocol tells apart from others.

import {
  doubtfulBlocksMessage,
  unreadableSourceMessage,
} from '../../../cluster/objects/records/volumes/volume-votes.ts';
import type { Mismatch } from '../../../cluster/objects/records/volumes/replicated-volume.ts';
import type { StorageFailure } from '../../../cluster/ports/replicated-storage.ts';

export class EngineError extends Error {
  details: Pick<StorageFailure, 'reason' | 'node' | 'unreadable' | 'mismatch'>;

  constructor(reason: NonNullable<StorageFailure['reason']> | null, message: string, node?: string) {
    super(message);
    this.details = { ...(reason !== null && { reason }), ...(node !== undefined && { node }) };
  }
}

/** A resync needs a part of these blocks of the local copy, and can't read it. */
export class UnreadableError extends EngineError {
  constructor(unreadable: readonly number[]) {
    super('unreadable', unreadableSourceMessage);
    this.details = { ...this.details, unreadable };
  }
}

/** A resync would send blocks that may be damaged, and the owner has yet to be told. */
export class DoubtfulError extends EngineError {
  constructor(mismatch: Mismatch) {
    super('doubtful', doubtfulBlocksMessage);
    this.details = { ...this.details, mismatch };
  }
}

export const attributeErrorsTo = <Result>(node: string, work: Promise<Result>): Promise<Result> =>
  work.catch(({ message }: Error) => {
    throw new EngineError(null, message, node);
  });
