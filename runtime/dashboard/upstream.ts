// Reads from the cluster with the user's credentials. The page asks for the overview every second, so that request
// doubles as the health check: it picks the peer that all other requests go to.

import type { IncomingMessage } from 'node:http';
import { text } from 'node:stream/consumers';
import { dashboardLimits } from '../../cluster/limits/dashboard.ts';
import type { Overview } from '../../cluster/protocol/dashboard.ts';
import { messageOf } from '../../sdk/environment.ts';
import type { HttpResponse } from '../../sdk/environment.ts';
import type { Endpoint } from '../client/kubeconfig.ts';
import { openRequest } from '../client/open-request.ts';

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
        const response = await get(endpoint, server, path, silenceMs);
        if (response.status !== 200) {
          // This peer may be behind, overloaded, or on a release without a dashboard.
          refusal ??= response;
          continue;
        }
        const { servers } = JSON.parse(response.body) as Overview;
        // Only the cluster's CA can vouch for a server that the kubeconfig doesn't name.
        // The addresses come from editable Node objects, so host names are not accepted.
        if (credentials.ca !== undefined && credentials.insecure !== true)
          learned = servers.filter((each) => /^https:\/\/[\d.]+:\d+$/.test(each));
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
    path.startsWith(overviewPath) ? overview(path) : get(endpoint, current, path, dashboardLimits.requestMs);
}

async function get(endpoint: Endpoint, server: string, path: string, silenceMs: number): Promise<HttpResponse> {
  const response = await new Promise<IncomingMessage>((resolve, reject) => {
    const request = openRequest(endpoint, server, path, {
      headers: { 'user-agent': 'shoal-dashboard' },
      timeout: silenceMs,
    });
    request.on('response', resolve).end();
    request.on('timeout', () => request.destroy(new Error('timed out'))).on('error', reject);
  });
  return { status: response.statusCode ?? 502, body: await text(response) };
}
