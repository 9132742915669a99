// A small client of the Kubernetes API for the command line: one request at a time.

import type { IncomingMessage } from 'node:http';
import { text as readText } from 'node:stream/consumers';
import { ApiError } from '../../sdk/client.ts';
import { workerKubeconfig } from '../host/data-layout.ts';
import { localWorker } from './kubeconfig-choice.ts';
import type { KubeconfigFlags } from './kubeconfig-choice.ts';
import { endpointOf } from './kubeconfig.ts';
import type { Endpoint } from './kubeconfig.ts';
import { openRequest } from './open-request.ts';

export type ClientFlags = KubeconfigFlags;

export interface Answer {
  readonly status: number;
  readonly body: string;
  /** The answer's `Warning`: a peer without a quorum says there that it may be old. Empty: none. */
  readonly warning: string;
}

export interface Client {
  readonly server: string;
  /** Every peer of the kubeconfig, the one that is asked first. */
  readonly contexts: readonly string[];
  send(method: string, path: string, body?: unknown): Promise<Answer>;
  /** The decoded answer; a Status of failure rejects with its message. */
  json<T>(method: string, path: string, body?: unknown): Promise<T>;
  /** The body of a GET as it arrives. Fails like `json`. */
  stream(path: string): Promise<AsyncIterable<Uint8Array>>;
}

const timeoutMs = 30_000;
/** How long a member has to accept the connection before the next one is tried. */
const failoverMs = 3_000;

/** The request was never sent, so it is safe to send it to another member. */
class NotConnected extends Error {}

/** Tries the cluster's members in turn, unless `flags` names a context or a server. */
export function openClient(flags: ClientFlags): Client {
  const endpoint = endpointOf(flags), [server = ''] = endpoint.servers;
  let servers = new Set(endpoint.servers);
  async function send(method: string, path: string, body?: unknown): Promise<Answer> {
    const response = await open(method, path, body), warning = String(response.headers['warning'] ?? '');
    return { status: response.statusCode ?? 0, body: await readText(response), warning };
  }
  async function open(method: string, path: string, body?: unknown): Promise<IncomingMessage> {
    const failures: string[] = [];
    for (const candidate of servers) {
      try {
        const answer = await exchange(endpoint, candidate, { method, path, body }, servers.size > 1 ? failoverMs : timeoutMs);
        servers = new Set([candidate, ...servers]);
        return answer;
      } catch (error) {
        if (!(error instanceof NotConnected)) throw error;
        failures.push(error.message);
      }
    }
    throw new Error(`no peer answers: ${failures.join('; ')}`);
  }
  return {
    server, send,
    contexts: endpoint.contexts,
    async json<T>(method: string, path: string, body?: unknown): Promise<T> {
      const { status, body: text } = await send(method, path, body);
      if (status >= 400) throw errorOf(status, text);
      return JSON.parse(text) as T;
    },
    async stream(path) {
      const response = await open('GET', path);
      if (response.statusCode !== 200) throw errorOf(response.statusCode ?? 0, await readText(response));
      return response;
    },
  };
}

/** A client of the member in `dir` that never fails over to another. For a worker: a client of the members, with its few rights. */
export function openLocalClient(dir: string): Client {
  return openClient(localWorker({ dir }) === null ? { dir, server: openClient({ dir }).server } : { kubeconfig: workerKubeconfig(dir) });
}

export function errorOf(status: number, body: string): ApiError {
  if (status === 401) {
    return new ApiError(status, { message: 'Unauthorized: this kubeconfig has expired or was revoked; get a new one with `shoal add MEMBER`, or from an administrator' });
  }
  return new ApiError(status, { message: `HTTP ${status}`, ...JSON.parse(body) as object });
}

function exchange(
  endpoint: Endpoint, server: string, { method, path, body }: { method: string; path: string; body: unknown }, connectMs: number,
): Promise<IncomingMessage> {
  return new Promise((done, fail) => {
    const text = body === undefined ? null : JSON.stringify(body);
    const patch = method === 'PATCH' ? 'application/merge-patch+json' : 'application/json';
    const headers = { accept: 'application/json', ...text === null ? {} : { 'content-type': patch } };
    const outgoing = openRequest(endpoint, server, path, { method, headers, timeout: timeoutMs, agent: false }).on('response', done);
    let isConnected = false;
    const giveUp = (): void => void outgoing.destroy(new Error('timed out'));
    const timer = setTimeout(giveUp, connectMs).unref();
    const connected = (): void => {
      isConnected = true;
      clearTimeout(timer);
    };
    // A socket that goes through a proxy is handed over connected.
    outgoing.on('socket', (socket) =>
      (socket.connecting ? socket.once(server.startsWith('https:') ? 'secureConnect' : 'connect', connected) : connected()));
    outgoing.on('timeout', giveUp);
    outgoing.on('error', ({ message }) => fail(new (isConnected ? Error : NotConnected)(`${new URL(server).host}: ${message}`)));
    outgoing.end(text ?? undefined);
  });
}
