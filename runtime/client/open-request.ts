// Starts one HTTP request to an API server, with an endpoint's credentials.

import http from 'node:http';
import https from 'node:https';
import { versionHeader } from '../../cluster/protocol/request.ts';
import { thisRelease } from '../../cluster/release.ts';
import { startRequest } from '../host/http/request.ts';
import { tlsOptions } from '../host/http/trust.ts';
import type { Endpoint } from './kubeconfig.ts';

/** `server` may have a path of its own, as behind a gateway. The caller ends the request. */
export function openRequest(
  endpoint: Endpoint,
  server: string,
  path: string,
  options: Omit<http.RequestOptions, 'headers'> & { headers?: http.OutgoingHttpHeaders },
): http.ClientRequest {
  const url = new URL(`${server.replace(/\/$/, '')}${path}`),
    isSecure = url.protocol === 'https:';
  const { token, insecure = false, proxyUrl = '', headers: identity, ...tls } = endpoint.credentials();
  // As kubectl does, it sends no credentials in the clear.
  const headers = {
    ...options.headers,
    [versionHeader]: thisRelease.version,
    ...(isSecure ? { ...identity, ...(token === '' ? {} : { authorization: `Bearer ${token}` }) } : {}),
  };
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
