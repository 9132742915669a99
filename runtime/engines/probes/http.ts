// An HTTP probe, by Kubernetes' rules: 200 to 399 is a success, certificates aren't verified, and redirects
// are followed only while they stay on the same host.

import { request } from 'node:http';
import type { IncomingMessage } from 'node:http';
import { isIPv6 } from 'node:net';
import type { Duplex } from 'node:stream';
import { connect as connectTls } from 'node:tls';
import { versionInfo } from '../../../cluster/api/model/version.ts';
import { probeLimits } from '../../../cluster/limits/probes.ts';
import type { HttpAction, ProbeResult } from '../../../cluster/ports/probes.ts';
import { failure, success } from './result.ts';

/** Connects to a port of the action's host. The caller closes the connection. */
type Dial = (port: number) => Duplex;

const redirectCodes = new Set([301, 302, 303, 307, 308]);

export async function checkHttp(action: HttpAction, dial: Dial): Promise<ProbeResult> {
  let url = new URL(urlOf(action));
  for (let redirects = 0; redirects < probeLimits.redirectsMax; redirects++) {
    const response = await get(url, headersOf(action, url), dial);
    const { statusCode = 0, headers: { location } } = response;
    const next = redirectCodes.has(statusCode) && location !== undefined ? new URL(location, url) : null;
    if (next?.hostname === url.hostname) {
      response.destroy();
      url = next;
      continue;
    }
    await skipBody(response);
    const healthy = action.anyStatus || (statusCode >= 200 && statusCode < 400);
    return healthy ? success : failure(`HTTP probe failed with statuscode: ${statusCode}`);
  }
  throw new Error(`stopped after ${probeLimits.redirectsMax} redirects`);
}

export function urlOf({ scheme, host, port, path }: HttpAction): string {
  return `${scheme}://${isIPv6(host) ? `[${host}]` : host}:${port}${path.startsWith('/') ? '' : '/'}${path}`;
}

function get(url: URL, headers: string[], dial: Dial): Promise<IncomingMessage> {
  const secure = url.protocol === 'https:';
  return new Promise((resolve, reject) => {
    const socket = dial(Number(url.port || (secure ? 443 : 80))).on('error', reject);
    const createConnection = (): Duplex => secure ? connectTls({ socket, rejectUnauthorized: false }) : socket;
    request({ path: url.pathname + url.search, headers, createConnection }, resolve).on('error', reject).end();
  });
}

/** Names and values in turn. The probe's own headers replace the defaults; an empty one removes its default. */
function headersOf({ headers, anyStatus }: HttpAction, url: URL): string[] {
  const agent = `kube-${anyStatus ? 'lifecycle' : 'probe'}/${versionInfo.major}.${versionInfo.minor}`;
  const defaults = Object.entries({ 'Host': url.host, 'User-Agent': agent, 'Accept': '*/*', 'Connection': 'close' })
    .filter(([name]) => !headers.some((header) => header.name.toLowerCase() === name.toLowerCase()));
  return [...defaults.flat(), ...headers.flatMap(({ name, value }) => value ? [name, value] : [])];
}

/** Reads the start of the body, so that the server doesn't log a reset connection for every probe. */
async function skipBody(response: IncomingMessage): Promise<void> {
  let bytes = 0;
  for await (const chunk of response as AsyncIterable<Buffer>) {
    bytes += chunk.length;
    if (bytes > probeLimits.outputBytesMax) return;
  }
}
