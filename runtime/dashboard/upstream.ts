// Reads from the cluster with the user's credentials. The page asks for the overview every second, so that request
// doubles as the health check: it picks the peer that all other requests go to.

import http from 'node:http';
import https from 'node:https';
import { text } from 'node:stream/consumers';
import { dashboardLimits } from '../../cluster/limits/dashboard.ts';
import type { Overview } from '../../cluster/protocol/dashboard.ts';
import { messageOf } from '../../sdk/environment.ts';
import type { HttpResponse } from '../../sdk/environment.ts';
import type { Endpoint } from '../client/kubeconfig.ts';

/** Sends a GET request. Rejects if no peer answers. */
export type Upstream = (path: string) => Promise<HttpResponse>;

export const overviewPath = '/shoal/v1/dashboard/overview';

export function createUpstream(endpoint: Endpoint): Upstream {
  let [current = ''] = endpoint.servers;
  let learned: readonly string[] = [];

  async function overview(path: string): Promise<HttpResponse> {
    const credentials = endpoint.credentials();
    let failure = '';
    let refusal: HttpResponse | null = null;
    const candidates = [...new Set([current, ...learned, ...endpoint.servers])];
    for (const server of candidates) {
      const silenceMs = server === candidates.at(-1) ? dashboardLimits.requestMs : dashboardLimits.failoverMs;
      try {
        const response = await get(server, path, credentials, silenceMs);
        if (response.status !== 200) {
          // This peer may be behind, overloaded, or on a release without a dashboard.
          refusal ??= response;
          continue;
        }
        const { servers } = JSON.parse(response.body) as Overview;
        // Only the cluster's CA can vouch for a server that the kubeconfig doesn't name.
        // The addresses come from editable Node objects, so host names are not accepted.
        if (credentials.ca !== undefined) learned = servers.filter((each) => /^https:\/\/[\d.]+:\d+$/.test(each));
        current = server;
        return response;
      } catch (error) {
        failure ||= `${server}: ${(error as NodeJS.ErrnoException).code ?? messageOf(error)}`;
      }
    }
    if (refusal === null) throw new Error(`no peer answers (${failure})`);
    return refusal;
  }

  return async (path) =>
    (path.startsWith(overviewPath) ? overview(path) : get(current, path, endpoint.credentials(), dashboardLimits.requestMs));
}

async function get(
  server: string, path: string, { token, ...tls }: ReturnType<Endpoint['credentials']>, silenceMs: number,
): Promise<HttpResponse> {
  const isSecure = server.startsWith('https:');
  const headers = {
    'user-agent': 'shoal-dashboard',
    ...isSecure && token !== '' ? { authorization: `Bearer ${token}` } : {},
  };
  const response = await new Promise<http.IncomingMessage>((resolve, reject) => {
    const url = `${server.replace(/\/$/, '')}${path}`;
    const request = (isSecure ? https : http).get(url, { ...tls, headers, timeout: silenceMs }, resolve);
    request.on('timeout', () => request.destroy(new Error('timed out'))).on('error', reject);
  });
  return { status: response.statusCode ?? 502, body: await text(response) };
}
