// Carries an authorized proxy request to its backend and the response back. Both directions stream with
// backpressure. A response that breaks off is broken off for the client too, and redirects are never followed.

import { randomInt } from 'node:crypto';
import { request as httpRequest, STATUS_CODES } from 'node:http';
import type { ClientRequest, IncomingMessage, OutgoingHttpHeaders } from 'node:http';
import { request as httpsRequest } from 'node:https';
import type { Socket } from 'node:net';
import { pipeline, Writable } from 'node:stream';
import type { Transform } from 'node:stream';
import { createBrotliDecompress, createUnzip } from 'node:zlib';
import { answeredHeaders } from '../../../cluster/api/aggregation/proxy.ts';
import { limits } from '../../../cluster/limits.ts';
import { proxyLimits } from '../../../cluster/limits/proxy.ts';
import type { ForwardRequest } from '../../../cluster/protocol/forward.ts';
import type { OutboundAddress } from '../../../cluster/protocol/outbound.ts';
import { problem, problemResponse } from '../../../cluster/protocol/status.ts';
import { htmlRewriter, rewriteLink } from './proxy-links.ts';
import type { LinkContext } from './proxy-links.ts';
import type { Exchange } from './exchange.ts';

/** `onStatus` reports the status that the client gets. */
export function forward(client: Exchange, request: ForwardRequest, onStatus: (status: number) => void): void {
  const address = request.addresses[randomInt(request.addresses.length)] as OutboundAddress;
  const backendHost = `${address.host}:${address.port}`;
  const clientHost = String(client.headers[':authority'] ?? client.headers.host ?? backendHost);
  const backend = connect(client, request, address, clientHost);
  let answered = false;

  function fail(reason: string): void {
    if (answered) return;
    answered = true;
    onStatus(503);
    client.answer(problemResponse(problem(503, 'ServiceUnavailable', `error trying to reach service: ${reason}`, {})));
  }

  client.onClose(() => backend.destroy());
  backend.on('error', (error) => fail(error.message));
  backend.on('close', () => fail('the backend closed the connection'));
  backend.on('timeout', () => {
    if (answered) client.destroy();
    backend.destroy(new Error(`${backendHost}: i/o timeout`));
  });
  backend.on('response', (response) => {
    const status = response.statusCode ?? 0;
    if (status < 200 || status > 599) return fail(`invalid response status ${status}`);
    answered = true;
    onStatus(status);
    relayResponse(client, response, { prefix: request.prefix, backendHost, clientHost });
  });
  if (client.hijack === undefined) return sendBody(client, backend);
  backend.on('upgrade', (response, socket, head) => {
    answered = true;
    onStatus(101);
    tunnel(client, response, socket, head);
  });
  backend.end();
}

function connect(client: Exchange, request: ForwardRequest, address: OutboundAddress, host: string): ClientRequest {
  const headers = { ...request.headers, host } as OutgoingHttpHeaders,
    length = client.headers['content-length'];
  if (client.hijack !== undefined) Object.assign(headers, { connection: 'Upgrade', upgrade: client.headers.upgrade });
  else if (length !== undefined) headers['content-length'] = length;
  const options = {
    ...address,
    method: client.method,
    path: request.path,
    headers,
    agent: false,
    timeout: proxyLimits.connectMs,
  };
  // As in Kubernetes, the certificate is not checked: no authority vouches for pod addresses.
  const backend = request.secure
    ? httpsRequest({ ...options, rejectUnauthorized: false, servername: '' })
    : httpRequest(options);
  // This takes over from the connect timeout once the connection is open.
  return backend.setTimeout(limits.streamIdleMs);
}

function sendBody(client: Exchange, backend: ClientRequest): void {
  client.onBody(
    (part) => {
      if (backend.destroyed) return;
      // Node would send the body of a GET or DELETE without any framing.
      if (!backend.headersSent && !backend.hasHeader('content-length'))
        backend.setHeader('transfer-encoding', 'chunked');
      if (!backend.write(part)) client.body?.pause();
    },
    () => backend.end(),
  );
  for (const event of ['drain', 'close']) backend.on(event, () => client.body?.resume());
}

const decoders: ReadonlyMap<string, () => Transform[]> = new Map<string, () => Transform[]>([
  ['identity', () => []],
  ['gzip', () => [createUnzip()]],
  ['deflate', () => [createUnzip()]],
  ['br', () => [createBrotliDecompress()]],
]);

function relayResponse(client: Exchange, response: IncomingMessage, links: LinkContext): void {
  // Set-Cookie is a list. Node sends it as separate headers again.
  const headers = { ...answeredHeaders(response.headers as Record<string, string>) },
    status = response.statusCode ?? 0;
  const { location, 'content-type': type = '', 'content-encoding': encoding = 'identity' } = headers;
  const hasBody = client.method !== 'HEAD' && ![204, 205, 304].includes(status) && headers['content-length'] !== '0';
  const decode = decoders.get(encoding),
    stages: Transform[] = [];
  if (location !== undefined) {
    headers['location'] = rewriteLink(location, links);
  } else if (hasBody && status !== 206 && /^text\/html\s*(;|$)/i.test(type) && decode !== undefined) {
    stages.push(...decode(), htmlRewriter(links));
    delete headers['content-length'];
    delete headers['content-encoding'];
  }
  delete headers['service-worker-allowed'];
  if (client.headers['x-forwarded-for'] === undefined) isolateOrigin(headers);
  if (client.hijack === undefined) {
    client.begin(status, headers);
  } else {
    // The backend declined the upgrade, so nothing more that the client sends may reach it.
    client.hijack();
    client.socket.resume().write(headText(status, { ...headers, connection: 'close' }), 'latin1');
  }
  if (!hasBody) return client.end();
  const sink = new Writable({ write: (chunk: Buffer, _encoding, done) => client.write(chunk, done) });
  pipeline([response, ...stages, sink], (error) => (error ? client.destroy() : client.end()));
}

/**
 * Keeps a pod's page from acting as the API's origin, which the dashboard shares. Behind `kubectl proxy` the browser
 * sees another origin, and applications there need their cookies and storage.
 */
function isolateOrigin(headers: Record<string, string>): void {
  const policies = [headers['content-security-policy'] ?? [], 'sandbox allow-scripts allow-forms'];
  headers['content-security-policy'] = policies.flat().join(', ');
}

function tunnel(client: Exchange, response: IncomingMessage, backend: Socket, head: Buffer): void {
  const { socket } = client;
  backend.on('error', () => socket.destroy()).setTimeout(limits.streamIdleMs, () => socket.destroy());
  client.onClose(() => backend.end(() => backend.destroy()).setTimeout(proxyLimits.connectMs, () => backend.destroy()));
  backend.write(client.hijack?.() ?? '');
  socket.write(headText(101, response.headers), 'latin1');
  socket.write(head);
  socket
    .pipe(backend)
    .on('end', () => client.end())
    .pipe(socket, { end: false });
}

function headText(status: number, headers: OutgoingHttpHeaders): string {
  const lines = Object.entries(headers).flatMap(([name, value]) => [value].flat().map((each) => `${name}: ${each}`));
  return [`HTTP/1.1 ${status} ${STATUS_CODES[status] ?? ''}`, ...lines, '', ''].join('\r\n');
}
