// Starts one HTTP request to an API server, with an endpoint's credentials.

import http from 'node:http';
import https from 'node:https';
import type { Endpoint } from './kubeconfig.ts';
import { proxyAgent } from './proxy.ts';

/** `server` may have a path of its own, as behind a gateway. The caller ends the request. */
export function openRequest(
  endpoint: Endpoint,
  server: string,
  path: string,
  options: http.RequestOptions,
): http.ClientRequest {
  const url = new URL(`${server.replace(/\/$/, '')}${path}`),
    isSecure = url.protocol === 'https:';
  const { token, insecure = false, proxyUrl = '', headers: identity, ...tls } = endpoint.credentials();
  // As kubectl does, it sends no credentials in the clear.
  const headers = {
    ...options.headers,
    ...(isSecure ? { ...identity, ...(token === '' ? {} : { authorization: `Bearer ${token}` }) } : {}),
  };
  const { request, Agent } = isSecure ? https : http;
  return request(url, {
    ...options,
    ...tls,
    headers,
    ...(insecure ? { rejectUnauthorized: false } : {}),
    ...(proxyUrl === '' ? {} : { agent: proxyAgent(proxyUrl, Agent) }),
  }).on('response', ({ statusCode }) => {
    if (statusCode === 401) endpoint.rejected?.();
  });
}
