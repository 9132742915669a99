// The cluster's certificate authority as the state holds it, so that any member can lead, serve and sign.
//
// What always holds: no path of the API leads to it, for its resource has a name that no kind can have: who
// may read Secrets, as many controllers may, must not be able to sign for an administrator.

import { objectKey, resourceName } from '../../ids.ts';
import { get } from '../../state/query.ts';
import type { State } from '../../state/state.ts';
import { decodeBase64Text } from '../resources/shared/base64.ts';
import type { Secret } from '../../objects/types.ts';

/** Private keys that all peers share and no client sees, each in the shape of a Secret. */
export const peerSecrets = resourceName('_shoal/secrets');
export const authorityName = 'ca';
export const authorityKey = objectKey(peerSecrets, '', authorityName);

/** PEM texts. */
export interface Authority { readonly cert: string; readonly key: string }

/** Null while the state does not hold it (yet). */
export function authorityIn(state: State): Authority | null {
  const { data } = get<Secret>(state, authorityKey) ?? {};
  const cert = decodeBase64Text(data?.['tls.crt'] ?? ''), key = decodeBase64Text(data?.['tls.key'] ?? '');
  return cert && key ? { cert, key } : null;
}
