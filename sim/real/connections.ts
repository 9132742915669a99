// Carries requests to the peers on real hosts, over one HTTP/2 connection to each.

import { once } from 'node:events';
import { connect as connectHttp2 } from 'node:http2';
import type { ClientHttp2Session, ClientHttp2Stream } from 'node:http2';
import { text } from 'node:stream/consumers';
import { connect as connectTls } from 'node:tls';
import { endpointOf } from '../../runtime/client/kubeconfig.ts';
import { tlsOptions } from '../../runtime/host/http/trust.ts';
import type { Rig, RigCluster } from '../../runtime/rig/types.ts';
import type { HttpRequest, HttpResponse } from '../../sdk/environment.ts';
import { sdkLimits } from '../../sdk/limits.ts';

export interface Connections {
  request(node: string, request: HttpRequest): Promise<HttpResponse>;
  /** Resolves once the answer's head has arrived. The caller reads or closes the stream. */
  open(node: string, request: HttpRequest, signal: AbortSignal): Promise<{ status: number; body: ClientHttp2Stream }>;
  /** Fails all requests to this node. A host that has lost its power or its network would never answer them. */
  drop(node: string): void;
  close(): void;
}

/** A host that is still booting may drop the first packets. */
const connectMsMax = 5_000;

export function createConnections(rig: Rig, { kubeconfig, apiPort }: RigCluster): Connections {
  const { token, ...trust } = endpointOf({ kubeconfig }).credentials();
  const connections = new Map<string, { session: Promise<ClientHttp2Session>; ended: AbortController }>();
  let isClosed = false;

  async function connect(node: string, ended: AbortController): Promise<ClientHttp2Session> {
    const host = rig.hosts.find(({ name }) => name === node)?.ip ?? '';
    const socket = await rig.connect(host, apiPort);
    const secured = connectTls({ ...tlsOptions(trust), socket, host, ALPNProtocols: ['h2'] });
    const session = connectHttp2(`https://${host}:${apiPort}`, { createConnection: () => secured });
    session.on('error', () => ended.abort()).on('close', () => ended.abort());
    const destroy = (): void => session.destroy(new Error(`the connection to ${node} has ended`));
    ended.signal.addEventListener('abort', destroy);
    if (ended.signal.aborted) destroy();
    await once(session, 'connect', { signal: AbortSignal.any([ended.signal, AbortSignal.timeout(connectMsMax)]) });
    return session;
  }

  function sessionTo(node: string): Promise<ClientHttp2Session> {
    const known = connections.get(node);
    if (known !== undefined && !known.ended.signal.aborted) return known.session;
    if (isClosed) return Promise.reject(new Error('the run has ended'));
    const ended = new AbortController();
    const session = connect(node, ended);
    session.catch(() => ended.abort());
    connections.set(node, { session, ended });
    return session;
  }

  const open: Connections['open'] = async (node, { method, path, body, contentType }, signal) => {
    const headers = {
      ':method': method,
      ':path': path,
      accept: 'application/json',
      ...(contentType && { 'content-type': contentType }),
      ...(token && { authorization: `Bearer ${token}` }),
    };
    const stream = (await sessionTo(node)).request(headers, { signal, endStream: body === undefined });
    if (body !== undefined) stream.end(body);
    return new Promise((resolve, reject) => {
      stream.on('response', (head) => resolve({ status: head[':status'] ?? 0, body: stream }));
      stream.on('error', reject).on('close', () => reject(new Error(`${node} did not answer`)));
    });
  };

  return {
    open,
    async request(node, request) {
      const { status, body } = await open(node, request, AbortSignal.timeout(sdkLimits.requestTimeoutMs));
      return { status, body: await text(body) };
    },
    drop: (node) => connections.get(node)?.ended.abort(),
    close() {
      isClosed = true;
      for (const { ended } of connections.values()) ended.abort();
    },
  };
}
