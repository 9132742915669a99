// Interprets the answers of peers that run an earlier release.

import { noNodeForCopy } from '../../cluster/protocol/dependencies.ts';
import { ApiError } from '../../sdk/client.ts';

/**
 * Returns a catch handler that turns a 404 into an error with `message`. Use it for routes that every current peer has.
 */
export function ifPeerIsTooOld(message: string): (error: unknown) => never {
  return (error) => {
    throw error instanceof ApiError && error.code === 404 ? new Error(message) : error;
  };
}

/**
 * Whether retrying a refused eviction is pointless. Peers before release 0.7.0 send no cause, so their message is
 * matched.
 */
export function isHopelessEviction({ details, message }: ApiError): boolean {
  return details?.causes?.some(({ reason }) => reason === noNodeForCopy) ?? message.includes('can never finish');
}
