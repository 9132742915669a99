// Bearer tokens from an issuer outside the cluster. The server verifies them before the peer sees the request, since
// that may mean waiting for the issuer's keys.

import { parseBody } from '../../../cluster/api/decoding/body.ts';
import { textAt } from '../../../cluster/objects/fields.ts';
import type { ApiRequest, ApiResponse, UserInfo } from '../../../cluster/protocol/request.ts';
import { isProblem } from '../../../cluster/protocol/status.ts';

export interface TokenIssuer {
  /** Whether the token claims to be from this issuer. */
  hasIssued(token: string): boolean;
  /** Null if the token is refused. Never rejects. */
  userOf(token: string): Promise<UserInfo | null>;
  /** Answers the dashboard's requests to `signInPath`. */
  signIn(method: string, body: Uint8Array | null): Promise<ApiResponse>;
  close(): void;
}

export const signInPath = '/dashboard/sign-in';

/** The token that a TokenReview asks about, if it is one of the issuer's. */
export function tokenInReview({ method, path, headers, body }: ApiRequest, issuer: TokenIssuer): string | null {
  if (method !== 'POST' || path !== '/apis/authentication.k8s.io/v1/tokenreviews') return null;
  const parsed = parseBody(body, headers['content-type']);
  const token = isProblem(parsed) ? '' : textAt(parsed.value, 'spec.token');
  return issuer.hasIssued(token) ? token : null;
}
