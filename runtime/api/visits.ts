// The port for visits: a connection to each of Traefik's pods, with a handshake and at most one request.

import type { X509Certificate } from 'node:crypto';
import { once } from 'node:events';
import { request } from 'node:http';
import type { IncomingMessage } from 'node:http';
import { connect } from 'node:net';
import { connect as connectTls, createSecureContext, TLSSocket } from 'node:tls';
import type { SecureContext } from 'node:tls';
import { domainLimits } from '../../cluster/limits/domains.ts';
import type { HostEvent } from '../../cluster/ports/host.ts';
import type { Visit, VisitResult, VisitsPort } from '../../cluster/ports/visits.ts';

export function createVisits(deliver: (event: HostEvent<'visits'>) => void): VisitsPort & { close(): void } {
  let isClosed = false;
  return {
    visit(op, visit) {
      void Promise.all(visit.proxies.map((proxy) => visitThrough(proxy, visit))).then(
        (event) => isClosed || deliver({ type: 'host', port: 'visits', op, event }),
      );
    },
    close: () => void (isClosed = true),
  };
}

/** It trusts nobody: the leader compares the certificate with the one in the Secret. */
let secureContext: SecureContext | undefined;

async function visitThrough(proxy: Visit['proxies'][number], { host, isTls, timeoutMs }: Visit): Promise<VisitResult> {
  const address = { host: proxy.ip, port: proxy.port };
  secureContext ??= createSecureContext({ ca: [] });
  const socket = isTls
    ? connectTls({ ...address, servername: host, secureContext, rejectUnauthorized: false })
    : connect(address);
  const timer = setTimeout(() => socket.destroy(new Error('no answer in time')), timeoutMs ?? domainLimits.visitMs);
  socket.on('error', () => undefined).unref();
  let wasConnected = false;
  try {
    await once(socket, isTls ? 'secureConnect' : 'connect');
    wasConnected = true;
    const served = socket instanceof TLSSocket ? socket.getPeerX509Certificate() : undefined;
    const result = served === undefined ? {} : { certificate: describe(served, host) };
    if (proxy.request === null) return result;
    const from = socket.localAddress;
    const headers = { host, 'user-agent': 'shoal-check' };
    const call = request({ ...proxy.request, headers, createConnection: () => socket }).end();
    const [response] = (await once(
      call.on('error', () => undefined),
      'response',
    )) as [IncomingMessage];
    response.on('error', () => undefined);
    const { location, 'set-cookie': cookies } = response.headers;
    return {
      ...result,
      ...(from !== undefined && { from }),
      status: response.statusCode ?? 0,
      ...(location !== undefined && { location }),
      ...(cookies !== undefined && { setsCookie: true }),
    };
  } catch (error) {
    const { code, message } = error as NodeJS.ErrnoException;
    return { error: code ?? message, wasConnected };
  } finally {
    clearTimeout(timer);
    socket.destroy();
  }
}

const describe = (certificate: X509Certificate, host: string): NonNullable<VisitResult['certificate']> => ({
  text: certificate.raw.toString('base64'),
  isForHost: certificate.checkHost(host) !== undefined,
  notAfterMs: Number(certificate.validToDate),
});
