// Finds the annotations with which an Ingress asks another controller for authentication or an allowlist. Traefik
// ignores them, and would serve the route to anyone.

import { shoalKey } from '../keys.ts';
import type { KubeObject } from '../types.ts';

/** Marks an Ingress whose routes answer 403 to everyone. It names the annotation that Traefik would ignore. */
export const withheldAnnotation = shoalKey('withheld');

export const isWithheld = ({ metadata }: KubeObject): boolean =>
  metadata.annotations?.[withheldAnnotation] !== undefined;

type IsGuard = (value: string) => boolean;

const isOn: IsGuard = (value) => !/^(|none|false|off)$/i.test(value.trim());

/** Charts and cert-manager write a list that admits everyone where they want none. */
const isAllowlist: IsGuard = (value) => isOn(value) && !value.split(/[\s,]+/).includes('0.0.0.0/0');

const hasNginxGuard: IsGuard = (value) => /^[^#\n]*\b(deny|auth_basic|auth_request|auth_jwt)\s+(?!off\b)/m.test(value);

/** The value has the owner's own names for Kong's plugins, which usually say what they do. */
const namesKongGuard: IsGuard = (value) => /auth|jwt|oidc|openid|acl|ip-restriction|(allow|white)-?list/i.test(value);

const each = (isGuard: IsGuard, names: string): [string, IsGuard][] => names.split(' ').map((name) => [name, isGuard]);

/** By the part after the slash, since controllers copy each other's names, and let their owners change the prefix. */
const guardsByName: ReadonlyMap<string, IsGuard> = new Map([
  ...each(isOn, 'auth-type auth-secret auth-url auth-uri auth-tls-secret basic-auth-secret client-ca jwt-key oauth'),
  ...each(isOn, 'allowed_users allowed_domains allowed_idp_claims allow_any_authenticated_user'),
  ...each(isOn, 'denylist-source-range blacklist-source-range blocklist-source-range deny-list blacklist'),
  ...each(isAllowlist, 'whitelist-source-range allowlist-source-range allow-list whitelist inbound-cidrs'),
  ...each(hasNginxGuard, 'configuration-snippet server-snippet location-snippets server-snippets'),
]);

/** Their last parts are too common to go by. */
const guardsByKey: ReadonlyMap<string, IsGuard> = new Map([
  ['konghq.com/plugins', namesKongGuard],
  ['ingress.pomerium.io/policy', isOn],
]);

/** The keys of those annotations, sorted. */
export function foreignGuardsOf({ metadata }: KubeObject): string[] {
  return Object.entries(metadata.annotations ?? {})
    .filter(([key, value]) => (guardsByKey.get(key) ?? guardsByName.get(key.split('/')[1] ?? ''))?.(value))
    .map(([key]) => key)
    .sort();
}
