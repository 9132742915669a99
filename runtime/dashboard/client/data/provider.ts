// Signs in through the cluster's OpenID provider, on the page that a peer serves.

import { request, setToken } from './api.ts';

export interface Provider {
  readonly endpoint: string;
  readonly clientId: string;
  readonly scope: string;
}

/** What has to outlast the visit to the provider. It is no credential, and is removed on return. */
interface Attempt {
  readonly state: string;
  readonly verifier: string;
  readonly hash: string;
}

const path = '/dashboard/sign-in',
  attemptItem = 'shoal.sign-in';
let failure = '';

/** Why the sign-in that this page load completed failed, if it did. */
export const signInFailure = (): string => failure;

export const findProvider = async (): Promise<Provider> => JSON.parse(await request(path, 'GET', null)) as Provider;

export async function visitProvider({ endpoint, clientId, scope }: Provider): Promise<void> {
  const attempt: Attempt = { state: randomText(), verifier: randomText(), hash: location.hash };
  const digest = await crypto.subtle.digest('SHA-256', new TextEncoder().encode(attempt.verifier));
  const url = new URL(endpoint);
  if (url.protocol !== 'https:') throw new Error("the provider's sign-in page does not use https");
  const query = {
    response_type: 'code',
    client_id: clientId,
    scope,
    redirect_uri: redirectUri(),
    state: attempt.state,
    code_challenge: base64url(new Uint8Array(digest)),
    code_challenge_method: 'S256',
  };
  for (const [name, value] of Object.entries(query)) url.searchParams.set(name, value);
  sessionStorage.setItem(attemptItem, JSON.stringify(attempt));
  location.assign(url);
}

/** If the provider has just sent the browser back, trades its code for a token. */
export async function completeSignIn(): Promise<void> {
  const query = new URLSearchParams(location.search);
  if (!query.has('state')) return;
  const attempt = JSON.parse(sessionStorage.getItem(attemptItem) ?? 'null') as Attempt | null;
  sessionStorage.removeItem(attemptItem);
  history.replaceState(null, '', redirectUri() + (attempt?.hash ?? ''));
  try {
    if (attempt?.state !== query.get('state')) throw new Error('this sign-in was not started here; try again');
    const code = query.get('code');
    if (query.get('error') === 'invalid_scope')
      throw new Error(
        'the provider refused a scope; start the peers with --oidc-scopes, naming those that the client has',
      );
    if (code === null) throw new Error(`the provider refused: ${query.get('error_description') ?? query.get('error')}`);
    const body = JSON.stringify({ code, verifier: attempt.verifier, redirectUri: redirectUri() });
    setToken((JSON.parse(await request(path, 'POST', null, body)) as { token: string }).token);
  } catch (error) {
    failure = (error as Error).message;
  }
}

const redirectUri = (): string => new URL('.', location.href).href;
const randomText = (): string => base64url(crypto.getRandomValues(new Uint8Array(32)));
const base64url = (bytes: Uint8Array): string => bytes.toBase64({ alphabet: 'base64url', omitPadding: true });
