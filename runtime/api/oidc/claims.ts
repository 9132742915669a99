// Turns the claims of a verified ID token into a Kubernetes user, by kube-apiserver's rules, without `system:` names.

import type { UserInfo } from '../../../cluster/protocol/request.ts';
import type { OidcSettings } from './settings.ts';

type Claims = Readonly<Record<string, unknown>>;

/** Throws if the claims don't name a user, with a reason that repeats none of their values. */
export function userOf(claims: Claims, settings: OidcSettings): UserInfo {
  const { issuerUrl, usernameClaim = 'sub', groupsPrefix = '', requiredClaims = {} } = settings;
  const name = own(claims, usernameClaim);
  if (typeof name !== 'string' || name === '')
    throw new Error(`the claim "${usernameClaim}" is missing or is not text`);
  if (usernameClaim === 'email' && (own(claims, 'email_verified') ?? true) !== true) {
    throw new Error('the email address is not verified');
  }
  for (const [claim, value] of Object.entries(requiredClaims)) {
    if (own(claims, claim) !== value) throw new Error(`the claim "${claim}" does not have the required value`);
  }
  const prefix = settings.usernamePrefix ?? (usernameClaim === 'email' ? '' : `${issuerUrl}#`);
  const fullName = prefix === '-' ? name : prefix + name;
  if (isReserved(fullName)) throw new Error('user names that begin with "system:" are reserved for the cluster');
  const groups = groupsOf(claims, settings.groupsClaim).map((group) => groupsPrefix + group);
  const id = own(claims, 'jti');
  return {
    name: fullName,
    groups: [...groups.filter((group) => !isReserved(group)), 'system:authenticated'],
    ...(typeof id === 'string' && id !== ''
      ? { extra: { 'authentication.kubernetes.io/credential-id': [`JTI=${id}`] } }
      : {}),
  };
}

/** Whoever can name a group or a user at the provider would otherwise be an administrator, a node or a ServiceAccount. */
const isReserved = (name: string): boolean => name.startsWith('system:');

/** What a token's `iss` may be. Google's may lack the scheme. */
export const issuerNames = (url: string): string[] =>
  url === 'https://accounts.google.com' ? [url, 'accounts.google.com'] : [url];

function groupsOf(claims: Claims, claim: string | undefined): readonly string[] {
  if (claim === undefined) return [];
  const value = own(claims, claim);
  if (value === undefined && own(own(claims, '_claim_names') ?? {}, claim) !== undefined) {
    throw new Error(
      `the claim "${claim}" is distributed, which is not supported; have the provider put it in the token`,
    );
  }
  const groups: unknown[] = [value ?? []].flat();
  if (groups.every((group) => typeof group === 'string')) return groups;
  throw new Error(`the claim "${claim}" is neither text nor a list of texts`);
}

const own = (claims: object, name: string): unknown =>
  Object.hasOwn(claims, name) ? (claims as Claims)[name] : undefined;
