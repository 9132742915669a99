// Keeps an OpenID provider's discovery document and keys. While it is unreachable, the last ones stay in force.

import { setTimeout as sleep } from 'node:timers/promises';
import { createLocalJWKSet } from 'jose';
import type { JSONWebKeySet, JWTVerifyGetKey } from 'jose';
import { oidcLimits } from '../../../cluster/limits/oidc.ts';
import { textAt } from '../../../cluster/objects/fields.ts';
import type { Fields } from '../../../cluster/objects/fields.ts';
import type { FetchJson } from './fetch-json.ts';

export interface Provider {
  readonly document: Fields;
  readonly keys: JWTVerifyGetKey;
}

export interface Issuer {
  /** Null until the provider has answered once. */
  current(): Provider | null;
  /** Asks the provider again, together with all others who want that now. Never rejects. */
  refresh(): Promise<void>;
  close(): void;
}

export function watchIssuer(url: string, fetchJson: FetchJson, log: (line: string) => void): Issuer {
  let provider: Provider | null = null,
    pending: Promise<void> | null = null;
  let fetchedAtMs = -Infinity,
    waiters = 0,
    problem = '';

  async function load(): Promise<void> {
    await sleep(Math.max(0, fetchedAtMs + oidcLimits.cooldownMs - performance.now()));
    try {
      const document = await fetchJson(`${url.replace(/\/$/, '')}/.well-known/openid-configuration`);
      const named = textAt(document, 'issuer');
      if (named !== url)
        throw new Error(`it calls itself ${JSON.stringify(named)}; --oidc-issuer-url must be exactly that`);
      const keys = await fetchJson(textAt(document, 'jwks_uri'));
      provider = { document, keys: createLocalJWKSet(keys as unknown as JSONWebKeySet) };
      if (problem !== '') log(`the OpenID provider ${url} answers again`);
      problem = '';
    } catch (error) {
      const { message } = error as Error;
      const effect = provider === null ? 'its tokens are refused' : 'its last keys stay in use';
      if (message !== problem) log(`warning: can't get the keys of the OpenID provider, so ${effect}: ${message}`);
      problem = message;
    }
    fetchedAtMs = performance.now();
    pending = null;
  }

  async function refresh(): Promise<void> {
    if (waiters >= oidcLimits.waitersMax) return;
    waiters += 1;
    await (pending ??= load());
    waiters -= 1;
  }

  void refresh();
  const timer = setInterval(refresh, oidcLimits.refreshMs).unref();
  return { current: () => provider, refresh, close: () => clearInterval(timer) };
}
