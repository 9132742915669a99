// Sends the ACME library's requests through Shoal's HTTP client, which knows the host's proxy and CA store.
// The library would repeat failed requests for minutes. Here they fail at once, and the leader decides what follows.

import { AsyncLocalStorage } from 'node:async_hooks';
import acme from 'acme-client';
import { acmeLimits } from '../../../cluster/limits/acme.ts';
import { listAt, textAt } from '../../../cluster/objects/fields.ts';
import { retryAfterMs } from '../../../cluster/protocol/retry-after.ts';
import { fetchUrl } from '../../host/http/fetch.ts';

/** An answer with an error status. */
export class AuthorityError extends Error {
  readonly status: number;
  readonly retryAfterMs: number;
  /** The identifiers of its subproblems. */
  readonly names: readonly string[];
  readonly isUnknownAccount: boolean;

  /** `problem` is the answer's body (RFC 7807). */
  constructor(status: number, problem: unknown, retryAfter = '') {
    super(textAt(problem, 'detail') || `status ${status}`);
    this.status = status;
    this.names = listAt(problem, 'subproblems').map((each) => textAt(each, 'identifier.value'));
    this.isUnknownAccount = textAt(problem, 'type').endsWith(':accountDoesNotExist');
    this.retryAfterMs = retryAfterMs(retryAfter, Date.now(), acmeLimits.retryAfterMsMax);
  }
}

/** The library has one HTTP client for the whole process, so each call brings its options this way. */
export const connection = new AsyncLocalStorage<{ readonly ca: string | undefined; readonly signal: AbortSignal }>();

acme.axios.defaults.adapter = async (config) => {
  if (!config.url?.startsWith('https://')) throw new Error('the authority must use https');
  const { status, headers, body } = await fetchUrl(config.url, {
    ...connection.getStore(),
    method: config.method?.toUpperCase(),
    ...(typeof config.data === 'string' && { body: config.data, headers: { 'content-type': 'application/jose+json' } }),
    timeoutMs: acmeLimits.requestMs,
    bodyBytesMax: acmeLimits.answerBytesMax,
  });
  const data: unknown =
    body.length > 0 && headers['content-type']?.includes('json') ? JSON.parse(`${body}`) : `${body}`;
  // The library repeats a request whose nonce was stale.
  if (status >= 400 && !textAt(data, 'type').endsWith(':badNonce')) {
    throw new AuthorityError(status, data, headers['retry-after']);
  }
  // The library hands on only the body.
  const nextPage = /<([^>]+)>;\s*rel="?next\b/.exec(String(headers['link']))?.[1];
  if (nextPage !== undefined && typeof data === 'object') Object.assign(data ?? {}, { nextPage });
  return { status, statusText: '', headers: headers as Record<string, string>, data, config };
};
