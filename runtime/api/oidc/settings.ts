// How a peer trusts an OpenID provider. The fields are those of kube-apiserver's --oidc-* flags.

export interface OidcSettings {
  readonly issuerUrl: string;
  readonly clientId: string;
  /** Only for the dashboard's sign-in, with a provider that has no public clients. */
  readonly clientSecretFile?: string | undefined;
  /** Without it, the host's CAs are trusted. */
  readonly caFile?: string | undefined;
  readonly usernameClaim?: string | undefined;
  /** `-` for none. By default the issuer's URL and `#`, unless the claim is `email`. */
  readonly usernamePrefix?: string | undefined;
  readonly groupsClaim?: string | undefined;
  readonly groupsPrefix?: string | undefined;
  readonly requiredClaims?: Readonly<Record<string, string>> | undefined;
  /** What the dashboard's sign-in asks for, besides `openid`. By default, the usual ones that the provider lists. */
  readonly scopes?: readonly string[] | undefined;
  readonly signingAlgs?: readonly string[] | undefined;
}

/** Asymmetric ones only: with a shared secret, every client could sign tokens. */
export const signingAlgorithms = ['RS256', 'RS384', 'RS512', 'ES256', 'ES384', 'ES512', 'PS256', 'PS384', 'PS512'];
