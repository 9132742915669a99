// A small client of the Kubernetes API for the command line: one request at a time, with the certificate of a
// kubeconfig that Shoal wrote.

import { existsSync } from 'node:fs';
import type { IncomingMessage } from 'node:http';
import { request } from 'node:https';
import { delimiter, join } from 'node:path';
import { text as readText } from 'node:stream/consumers';
import { defaultDir } from '../host/default-dir.ts';
import { readYamlFile } from '../host/yaml-file.ts';

export interface ClientFlags {
  readonly kubeconfig?: string;
  /** A peer's directory, or that of `shoal dev`: its kubeconfig is used. */
  readonly dir?: string;
  readonly context?: string;
  /** Instead of the context's: another peer of the same cluster. */
  readonly server?: string;
}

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

export interface Kubeconfig {
  readonly 'current-context': string;
  readonly contexts: readonly { readonly name: string;
    readonly context: { readonly cluster: string; readonly user: string } }[];
  readonly clusters: readonly { readonly name: string;
    readonly cluster: { readonly server: string; readonly 'certificate-authority-data'?: string } }[];
  readonly users: readonly { readonly name: string;
    readonly user: { readonly 'client-certificate-data'?: string; readonly 'client-key-data'?: string } }[];
}

/** Tries the cluster's members in turn, unless `flags` names a context or a server. */
export function openClient(flags: ClientFlags): Client {
  const path = findKubeconfig(flags);
  const config = readYamlFile(path) as unknown as Kubeconfig;
  const wanted = flags.context ?? config['current-context'];
  const context = config.contexts.find((each) => each.name === wanted);
  const cluster = config.clusters.find((each) => each.name === context?.context.cluster)?.cluster;
  const user = config.users.find((each) => each.name === context?.context.user)?.user;
  if (cluster === undefined || user === undefined) throw new Error(`${path} has no context "${wanted}"`);
  if (user['client-certificate-data'] === undefined || cluster['certificate-authority-data'] === undefined) {
    throw new Error(`${path} was not written by Shoal: "${wanted}" has no certificates in it`);
  }
  const server = flags.server ?? cluster.server;
  const decode = (text = ''): Buffer => Buffer.from(text, 'base64');
  const tls = {
    ca: decode(cluster['certificate-authority-data']),
    cert: decode(user['client-certificate-data']), key: decode(user['client-key-data']),
  };
  // A merged kubeconfig also has contexts for other clusters.
  const others = config.contexts.flatMap(({ name, context: { cluster: clusterName } }) => {
    const other = config.clusters.find((each) => each.name === clusterName)?.cluster;
    const isSameCluster = other?.['certificate-authority-data'] === cluster['certificate-authority-data'];
    return other !== undefined && name !== wanted && isSameCluster ? [{ name, server: other.server }] : [];
  });
  const isPinned = flags.context !== undefined || flags.server !== undefined;
  let servers = new Set([server, ...isPinned ? [] : others.map((other) => other.server)]);
  async function send(method: string, path: string, body?: unknown): Promise<Answer> {
    const response = await open(method, path, body), warning = String(response.headers['warning'] ?? '');
    return { status: response.statusCode ?? 0, body: await readText(response), warning };
  }
  async function open(method: string, path: string, body?: unknown): Promise<IncomingMessage> {
    const failures: string[] = [];
    for (const candidate of servers) {
      try {
        const answer = await exchange(new URL(path, candidate), method, tls, body, servers.size > 1 ? failoverMs : timeoutMs);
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
    contexts: [wanted, ...others.map(({ name }) => name)],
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

/** A client of the peer in `dir` that never fails over to another member. */
export const openLocalClient = (dir: string): Client => openClient({ dir, server: openClient({ dir }).server });

function errorOf(status: number, body: string): Error {
  if (status === 401) {
    return new Error('Unauthorized: this kubeconfig has expired or was revoked; copy a new one from a member');
  }
  return new Error((JSON.parse(body) as { message?: string }).message ?? `HTTP ${status}`);
}

function exchange(
  url: URL, method: string, tls: { ca: Buffer; cert: Buffer; key: Buffer }, body: unknown, connectMs: number,
): Promise<IncomingMessage> {
  return new Promise((done, fail) => {
    const text = body === undefined ? null : JSON.stringify(body);
    const patch = method === 'PATCH' ? 'application/merge-patch+json' : 'application/json';
    const headers = { accept: 'application/json', ...text === null ? {} : { 'content-type': patch } };
    const outgoing = request(url, { method, ...tls, headers, timeout: timeoutMs, agent: false }, done);
    let isConnected = false;
    const giveUp = (): void => void outgoing.destroy(new Error('timed out'));
    const timer = setTimeout(giveUp, connectMs).unref();
    outgoing.on('socket', (socket) => socket.once('secureConnect', () => {
      isConnected = true;
      clearTimeout(timer);
    }));
    outgoing.on('timeout', giveUp);
    outgoing.on('error', ({ message }) => fail(new (isConnected ? Error : NotConnected)(`${url.host}: ${message}`)));
    outgoing.end(text ?? undefined);
  });
}

export function findKubeconfig({ kubeconfig, dir }: ClientFlags): string {
  if (kubeconfig !== undefined) return kubeconfig;
  if (dir !== undefined) {
    if (existsSync(join(dir, 'kubeconfig'))) return join(dir, 'kubeconfig');
    throw new Error(`no readable kubeconfig in ${dir}; --dir takes the directory of a member or of \`shoal dev\``);
  }
  // Like kubectl's, it may name several. Where none is there, another cluster would be asked in its place.
  const named = (process.env['KUBECONFIG'] ?? '').split(delimiter).filter((path) => path !== '');
  const candidates = named.length > 0 ? named : ['.shoal/kubeconfig', join(defaultDir(), 'kubeconfig')];
  const found = candidates.find((path) => existsSync(path));
  if (found !== undefined) return found;
  throw new Error(named.length > 0 ? `$KUBECONFIG names ${named.join(' and ')}, which does not exist`
    : 'no kubeconfig found; name one with --kubeconfig, or a peer\'s directory with --dir');
}
