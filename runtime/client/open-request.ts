// Starts one HTTP request to an API server, with an endpoint's credentials.

import http from 'node:http';
import https from 'node:https';
import { versionHeader } from '../../cluster/protocol/request.ts';
import { thisRelease } from '../../cluster/release.ts';
import { startRequest } from '../host/http/request.ts';
import { tlsOptions } from '../host/http/trust.ts';
import type { Credentials, Endpoint } from './kubeconfig.ts';

/** `server` may have a path of its own, as behind a gateway. The caller ends the request. */
export function openRequest(
  endpoint: Endpoint,
  server: string,
  path: string,
  options: Omit<http.RequestOptions, 'headers'> & { headers?: http.OutgoingHttpHeaders },
): http.ClientRequest {
  const url = urlOf(server, path);
  const isSecure = url.protocol === 'https:';
  const credentials = endpoint.credentials();
  const { token: _token, insecure = false, proxyUrl = '', headers: _identity, ...tls } = credentials;
  const headers = { ...options.headers, ...identityHeaders(url, credentials) };
  // Direct requests use Node's pool of connections.
  const request =
    proxyUrl !== ''
      ? startRequest(url, { ...options, headers, proxy: new URL(proxyUrl), tls: { ...tls, insecure } })
      : isSecure
        ? https.request(url, {
            ...tlsOptions(tls),
            ...options,
            headers,
            servername: tls.servername,
            ...(insecure ? { rejectUnauthorized: false } : {}),
          })
        : http.request(url, { ...options, headers });
  return request.on('response', ({ statusCode }) => {
    if (statusCode === 401) endpoint.rejected?.();
  });
}

export const urlOf = (server: string, path: string): URL => new URL(`${server.replace(/\/$/, '')}${path}`);

/** The headers that say who asks. As kubectl does, it sends no credentials in the clear. */
export function identityHeaders(url: URL, { token, headers }: Credentials): http.OutgoingHttpHeaders {
  const version = { [versionHeader]: thisRelease.version };
  if (url.protocol !== 'https:') return version;
  return { ...version, ...headers, ...(token !== '' && { authorization: `Bearer ${token}` }) };
}
