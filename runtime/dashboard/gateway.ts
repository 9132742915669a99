// The local end of `shoal dashboard`: serves the page on loopback, and forwards its reads to the cluster. The browser
// never meets the cluster's certificate or the user's credentials.

import { once } from 'node:events';
import { createServer } from 'node:http';
import type { IncomingMessage } from 'node:http';
import type { AddressInfo } from 'node:net';
import { dashboardLimits } from '../../cluster/limits/dashboard.ts';
import { messageOf } from '../../sdk/environment.ts';
import { findAsset, securityHeaders } from './assets.ts';
import type { Rehearsals } from './rehearsals.ts';
import { createSessions } from './sessions.ts';
import type { Upstream } from './upstream.ts';

export interface GatewayOptions {
  /** 0 picks a free one. */
  readonly port: number;
  readonly upstream: Upstream;
  readonly rehearsals: Rehearsals;
  /** Shows the user a sign-in link that a browser has asked for. */
  readonly printLink: (link: string) => void;
}

export interface Gateway {
  /** An address that signs one browser in. */
  link(): string;
  close(): void;
}

interface Reply {
  readonly status: number;
  readonly headers?: Readonly<Record<string, string>>;
  readonly body: string | Uint8Array;
}

/** Only what the page needs. Secrets, `exec` and the pages that pods serve through `proxy` are out of reach. */
const forwarded = [
  /^\/shoal\/v1\/dashboard\/[a-z-]+$/,
  /^\/api\/v1\/nodes\/[\w.-]+$/,
  /^\/api\/v1\/namespaces\/[\w-]+\/pods\/[\w.-]+(\/log)?$/,
];

const json = (value: unknown, status = 200): Reply => ({ status, body: JSON.stringify(value) });
const refuse = (status: number, reason: string, message: string): Reply => json({ reason, message }, status);
const signInRequired = refuse(401, 'SignInRequired', 'open the link that `shoal dashboard` printed');

export async function startGateway({ port, upstream, rehearsals, printLink }: GatewayOptions): Promise<Gateway> {
  const sessions = createSessions();
  let printedMs = -Infinity;

  async function route(request: IncomingMessage): Promise<Reply> {
    if (!isFromOwnPage(request)) return refuse(403, 'Forbidden', 'open the dashboard at 127.0.0.1 or localhost');
    const url = URL.parse(request.url ?? '', 'http://127.0.0.1');
    if (url === null) return refuse(400, 'BadRequest', 'the URL is malformed');
    const asset = request.method === 'GET' ? await findAsset(url.pathname.slice(1)) : null;
    if (asset !== null) return { status: 200, ...asset };

    const secret = request.headers.authorization?.replace(/^Bearer /, '') ?? '';
    const call = `${request.method} ${url.pathname}`;
    if (call === 'POST /local/session') return signIn(secret);
    if (call === 'POST /local/link') return printNewLink();
    if (!sessions.has(secret)) return signInRequired;

    if (call === 'POST /local/rehearsal') rehearsals.start(url.searchParams.get('fixes') !== 'false');
    if (call === 'DELETE /local/rehearsal') rehearsals.cancel();
    if (url.pathname === '/local/rehearsal') return json(rehearsals.status());
    if (call === 'GET /local/rehearsal/result') return { status: 200, body: rehearsals.result() ?? 'null' };
    // Responses are buffered, so they must end.
    const isStream = url.searchParams.has('watch') || url.searchParams.has('follow');
    if (request.method === 'GET' && !isStream && forwarded.some((pattern) => pattern.test(url.pathname))) {
      return upstream(url.pathname + url.search);
    }
    return refuse(404, 'NotFound', `the dashboard does not serve ${call}`);
  }

  function signIn(code: string): Reply {
    const key = sessions.redeem(code);
    return key === null ? signInRequired : json({ key });
  }

  function printNewLink(): Reply {
    if (performance.now() - printedMs < dashboardLimits.signInPrintEveryMs) {
      return refuse(429, 'TooManyRequests', 'a link was just printed; look at the terminal, or try again');
    }
    printedMs = performance.now();
    printLink(link());
    return json({});
  }

  const server = createServer(async (request, response) => {
    const reply = await route(request).catch((error: unknown) => refuse(502, 'BadGateway', messageOf(error)));
    response.writeHead(reply.status, {
      ...securityHeaders,
      'content-type': 'text/plain; charset=utf-8',
      ...reply.headers,
    });
    response.end(reply.body);
  });
  server.maxConnections = dashboardLimits.connectionsMax;
  await once(server.listen(port, '127.0.0.1'), 'listening');
  const link = (): string => `http://127.0.0.1:${(server.address() as AddressInfo).port}/#code=${sessions.code()}`;

  return {
    link,
    close() {
      rehearsals.cancel();
      server.close();
      server.closeAllConnections();
    },
  };
}

/** Host stops DNS rebinding, and Origin stops other sites. Any port is fine, because SSH may forward another. */
function isFromOwnPage({ headers: { host = '', origin } }: IncomingMessage): boolean {
  return (
    /^(127\.0\.0\.1|localhost|\[::1\])(:\d+)?$/.test(host) && (origin === undefined || origin === `http://${host}`)
  );
}
