// What a worker may know of the cluster's keys: the CA's certificates, and which key signs tokens.
// These forms are built field by field, so that a field added to the stored objects stays on the members.

import { authorityKey } from '../api/access/authority.ts';
import type { TokenKeys } from '../api/access/keys.ts';
import type { StoredAuthority, Trust } from '../api/certificates/trust.ts';
import { decodeBase64Text } from '../api/resources/shared/base64.ts';
import type { KubeObject } from '../objects/types.ts';
import { get } from '../state/query.ts';
import type { State } from '../state/state.ts';

export interface PublicTrust extends Omit<Trust, 'authority'> {
  readonly cert: string;
}

interface PublicAuthority extends KubeObject {
  readonly trust: PublicTrust;
}

export interface PublicTokenKeys extends TokenKeys {
  readonly signingKeyId?: string | undefined;
}

/** On a worker. The same value until the CA changes; null in a cluster without one. */
export const publicTrustIn = (state: State): PublicTrust | null =>
  get<PublicAuthority>(state, authorityKey)?.trust ?? null;

export function publicAuthority(stored: StoredAuthority): PublicAuthority {
  const { apiVersion, kind, metadata, data, rotation, crossSigned = [], upcoming } = stored;
  const cert = decodeBase64Text(data?.['tls.crt'] ?? '') ?? '';
  return {
    apiVersion,
    kind,
    metadata,
    trust: { cert, previous: rotation?.previous ?? [], crossSigned, upcoming: upcoming?.cert },
  };
}

export const publicTokenKeys = ({ apiVersion, kind, metadata, keys }: TokenKeys): PublicTokenKeys => ({
  apiVersion,
  kind,
  metadata,
  keys: [],
  signingKeyId: keys[0]?.kid,
});
