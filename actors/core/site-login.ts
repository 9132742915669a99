// Reads the basic-auth user name and password that protect an Ingress.

import { decodeBase64Text } from '../../cluster/api/resources/shared/base64.ts';
import { objectKey } from '../../cluster/ids.ts';
import { domainLimits } from '../../cluster/limits/domains.ts';
import { isUserName, passwordAnnotation, passwordSecretType } from '../../cluster/objects/network/site.ts';
import { resources } from '../../cluster/objects/objects.ts';
import type { KubeObject, Secret } from '../../cluster/objects/types.ts';
import { get } from '../../cluster/state/query.ts';
import type { State } from '../../cluster/state/state.ts';

/**
 * The Ingress's basic-auth user name and password. Null if it has no password, or if its Secret is missing or unusable.
 */
export function loginOf(
  state: State,
  { metadata }: KubeObject,
): { readonly user: string; readonly password: string } | null {
  const name = metadata.annotations?.[passwordAnnotation];
  const secret = name ? get<Secret>(state, objectKey(resources.secrets, metadata.namespace ?? '', name)) : null;
  if (secret?.type !== passwordSecretType) return null;
  const user = decode(secret.data?.['username']);
  const password = decode(secret.data?.['password']);
  return isUserName(user) && password !== '' ? { user, password } : null;
}

/** Decodes a Secret's base64 value. Returns '' if the value is invalid or far longer than a password may be. */
const decode = (value = ''): string =>
  value.length > 4 * domainLimits.passwordCharsMax ? '' : (decodeBase64Text(value) ?? '');
