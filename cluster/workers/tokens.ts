// The tokens that admit workers. They are bootstrap tokens without the usage that admits members.

import { decodeBase64Text, encodeBase64 } from '../api/resources/shared/base64.ts';
import { secretFromToken, tokenFromSecret } from '../join.ts';
import type { JoinToken, NewSecret, TokenText } from '../join.ts';
import type { Secret } from '../objects/types.ts';

const memberUsage = 'usage-bootstrap-authentication',
  workerUsage = 'usage-bootstrap-worker';

export function workerTokenSecret(token: TokenText, expiresAtMs: number): NewSecret {
  const secret = secretFromToken(token, expiresAtMs),
    { [memberUsage]: _, ...data } = secret.data;
  const description = encodeBase64('lets workers join this cluster: shoal join');
  return { ...secret, data: { ...data, description, [workerUsage]: encodeBase64('true') } };
}

/** The workers' join token in a Secret. Null for any other Secret, a member's token included. */
export function workerTokenIn(secret: Secret): JoinToken | null {
  if (decodeBase64Text(secret.data?.[workerUsage] ?? '') !== 'true') return null;
  return tokenFromSecret({ ...secret, data: { ...secret.data, [memberUsage]: encodeBase64('true') } });
}
