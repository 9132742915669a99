// Explains why a peer of an earlier release doesn't serve one of Shoal's own routes.

import { ApiError } from '../../sdk/client.ts';

/** Returns a handler for the failure of a request to a route that every current peer has. */
export function ifPeerIsTooOld(message: string): (error: unknown) => never {
  return (error) => {
    throw error instanceof ApiError && error.code === 404 ? new Error(message) : error;
  };
}
