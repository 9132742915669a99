// The flags for sign-in with OpenID Connect. They are kube-apiserver's, plus two for the dashboard.

import { resolve } from 'node:path';
import type { Command } from 'commander';
import { signingAlgorithms } from '../../api/oidc/settings.ts';
import type { OidcSettings } from '../../api/oidc/settings.ts';
import { WrongCall } from '../terminal/arguments.ts';

export interface OidcFlags {
  readonly oidcIssuerUrl?: string;
  readonly oidcClientId?: string;
  readonly oidcClientSecretFile?: string;
  readonly oidcScopes?: readonly string[];
  readonly oidcCaFile?: string;
  readonly oidcUsernameClaim?: string;
  readonly oidcUsernamePrefix?: string;
  readonly oidcGroupsClaim?: string;
  readonly oidcGroupsPrefix?: string;
  readonly oidcRequiredClaim?: Readonly<Record<string, string>>;
  readonly oidcSigningAlgs?: readonly string[];
}

export function addOidcFlags(command: Command): Command {
  return command
    .option('--oidc-issuer-url <url>', 'accept ID tokens of this OpenID provider; "" turns that off', issuerUrl)
    .option('--oidc-client-id <id>', 'the client that ID tokens must be issued for')
    .option('--oidc-client-secret-file <file>', "that client's secret, if the dashboard's sign-in needs one")
    .option(
      '--oidc-scopes <names>',
      "what the dashboard's sign-in asks for, with commas (default: email, profile and the groups claim, if offered)",
      scopes,
    )
    .option('--oidc-ca-file <file>', "the CA of the provider's certificate (default: the host's CAs)")
    .option('--oidc-username-claim <claim>', 'the claim that holds the user name (default: sub)')
    .option('--oidc-username-prefix <prefix>', 'put before user names; - for none (default: "ISSUER#", none for email)')
    .option('--oidc-groups-claim <claim>', 'the claim that holds the groups (default: none)')
    .option('--oidc-groups-prefix <prefix>', 'put before group names (default: none)')
    .option('--oidc-required-claim <claim=value>', 'a claim that tokens must have; repeatable', requiredClaim)
    .option('--oidc-signing-algs <names>', 'accepted signatures, with commas; repeatable (default: RS256)', algorithms);
}

/** What the directory keeps, changed by the flags. An empty flag restores its default. */
export function oidcSettings(flags: OidcFlags, known: OidcSettings | undefined): OidcSettings | undefined {
  if (flags.oidcIssuerUrl === '') return undefined;
  const text = (given: string | undefined, kept: string | undefined): string | undefined =>
    (given ?? kept) || undefined;
  const path = (given: string | undefined, kept: string | undefined): string | undefined =>
    text(given && resolve(given), kept);
  const settings = {
    clientSecretFile: path(flags.oidcClientSecretFile, known?.clientSecretFile),
    caFile: path(flags.oidcCaFile, known?.caFile),
    usernameClaim: text(flags.oidcUsernameClaim, known?.usernameClaim),
    usernamePrefix: text(flags.oidcUsernamePrefix, known?.usernamePrefix),
    groupsClaim: text(flags.oidcGroupsClaim, known?.groupsClaim),
    groupsPrefix: text(flags.oidcGroupsPrefix, known?.groupsPrefix),
    requiredClaims: flags.oidcRequiredClaim ?? known?.requiredClaims,
    scopes: flags.oidcScopes?.length === 0 ? undefined : (flags.oidcScopes ?? known?.scopes),
    signingAlgs: flags.oidcSigningAlgs?.length === 0 ? undefined : (flags.oidcSigningAlgs ?? known?.signingAlgs),
  };
  const url = text(flags.oidcIssuerUrl, known?.issuerUrl),
    clientId = text(flags.oidcClientId, known?.clientId);
  if (url !== undefined && clientId !== undefined) return { issuerUrl: url, clientId, ...settings };
  if ([url, clientId, ...Object.values(settings)].every((value) => value === undefined)) return undefined;
  throw new WrongCall('sign-in with OpenID Connect needs both --oidc-issuer-url and --oidc-client-id');
}

function issuerUrl(text: string): string {
  const url = URL.parse(text);
  if (text === '' || (url?.protocol === 'https:' && url.username === '' && !/[?#\s]/.test(text))) return text;
  throw new WrongCall('Expected an https URL with no query, such as https://accounts.example.com.');
}

function requiredClaim(text: string, earlier: Readonly<Record<string, string>> = {}): Readonly<Record<string, string>> {
  if (text === '') return {};
  const [, claim, value = ''] = /^([^=]+)=(.*)$/.exec(text) ?? [];
  if (claim === undefined) throw new WrongCall('Expected CLAIM=VALUE, such as hd=example.com.');
  return { ...earlier, [claim.trim()]: value.trim() };
}

const scopes = (text: string, earlier: readonly string[] = []): readonly string[] => [
  ...earlier,
  ...(text.match(/[^\s,]+/g) ?? []),
];

function algorithms(text: string, earlier: readonly string[] = []): readonly string[] {
  const names = text
    .split(',')
    .map((name) => name.trim())
    .filter((name) => name !== '');
  if (names.every((name) => signingAlgorithms.includes(name))) return [...earlier, ...names];
  throw new WrongCall(`Expected some of ${signingAlgorithms.join(', ')}.`);
}
