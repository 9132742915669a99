// A small client of the Kubernetes API for the command line: one request at a time.

import { text as readText } from 'node:stream/consumers';
import { volumeTaskLimits } from '../../cluster/limits/volume-tasks.ts';
import { nullIfMissing } from '../../sdk/client.ts';
import type { HttpRequest } from '../../sdk/environment.ts';
import { workerKubeconfig } from '../host/data-layout.ts';
import { localWorker } from './kubeconfig-choice.ts';
import type { KubeconfigFlags } from './kubeconfig-choice.ts';
import { endpointOf } from './kubeconfig.ts';
import { createOnce, errorOf, sendPatiently } from './repeats.ts';
import { failoverMs, openStream, sendRequest } from './transport.ts';
import type { Answer, WriteGuard } from './transport.ts';

export type ClientFlags = KubeconfigFlags;

export type { Answer };

/** Sends requests by their path. The SDK's `Client` works with kinds and objects instead. */
export interface RawClient {
  readonly server: string;
  /** Every peer of the kubeconfig, the one that is asked first. */
  readonly contexts: readonly string[];
  send(method: string, path: string, body?: unknown): Promise<Answer>;
  /** The decoded answer; a Status of failure rejects with its message. */
  json<T>(method: string, path: string, body?: unknown): Promise<T>;
  /** The body of a GET as it arrives. Fails like `json`. */
  stream(path: string): Promise<AsyncIterable<Uint8Array>>;
}

/** Tries the cluster's members in turn, unless `flags` names a context or a server. */
export function openClient(flags: ClientFlags, guard?: WriteGuard): RawClient {
  const endpoint = endpointOf(flags), [server = ''] = endpoint.servers;
  const options = { repeatsWrites: true, isPooled: false, guard, ...endpoint.servers.length > 1 && { connectMs: failoverMs } };
  return {
    server,
    contexts: endpoint.contexts,
    ...withJson((...call) => sendRequest(endpoint, requestOf(...call), options)),
    async stream(path) {
      const response = await openStream(endpoint, path, options);
      if (response.statusCode !== 200) throw errorOf(response.statusCode ?? 0, await readText(response));
      return response;
    },
  };
}

/** A client of the member in `dir` that never fails over to another. For a worker: a client of the members, with its few rights. */
export function openLocalClient(dir: string): RawClient {
  return openClient(localWorker({ dir }) === null ? { dir, server: openClient({ dir }).server } : { kubeconfig: workerKubeconfig(dir) });
}

/** A client that waits out an election, or the restart of the only member that it knows. */
export function patient(client: RawClient): RawClient {
  const patience = { outageMs: volumeTaskLimits.outageMsMax, pollMs: volumeTaskLimits.pollMs, statuses: [429, 503, 504] };
  return { ...client, ...withJson((...call) => sendPatiently(requestOf(...call), () => client.send(...call), patience)) };
}

/** Creates an object whose name is free, even if the member that is asked dies meanwhile. */
export function createIn<T extends { readonly metadata: { readonly name: string } }>(client: RawClient, collection: string, object: T): Promise<T> {
  const path = `${collection}/${encodeURIComponent(object.metadata.name)}`;
  return createOnce(() => client.json<T>('POST', collection, object), () => client.json<T>('GET', path).catch(nullIfMissing));
}

function withJson(send: RawClient['send']): Pick<RawClient, 'send' | 'json'> {
  async function json<T>(...call: Parameters<RawClient['send']>): Promise<T> {
    const { status, body } = await send(...call);
    if (status >= 400) throw errorOf(status, body);
    return JSON.parse(body) as T;
  }
  return { send, json };
}

function requestOf(method: string, path: string, body?: unknown): HttpRequest {
  const contentType = method === 'PATCH' ? 'application/merge-patch+json' : 'application/json';
  return { method: method as HttpRequest['method'], path, ...body !== undefined && { body: JSON.stringify(body), contentType } };
}
