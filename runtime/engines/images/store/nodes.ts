// Requests to other nodes' APIs, over TLS with a certificate on both sides.

import type { IncomingMessage } from 'node:http';
import { request } from 'node:https';
import { objectKey } from '../../../../cluster/ids.ts';
import { imageStoreLimits } from '../../../../cluster/limits/image-store.ts';
import { textAt } from '../../../../cluster/objects/fields.ts';
import { internalAddress } from '../../../../cluster/objects/network/node-network.ts';
import { addressBehindNat } from '../../../../cluster/objects/network/node-wireguard.ts';
import { resources } from '../../../../cluster/objects/objects.ts';
import type { Node } from '../../../../cluster/objects/types.ts';
import { credentialsHeader, imageApi } from '../../../../cluster/protocol/image-store.ts';
import { get } from '../../../../cluster/state/query.ts';
import type { State } from '../../../../cluster/state/state.ts';
import { unlessSilent } from './streams.ts';
import type { Chunks } from './streams.ts';

/** PEM texts: whom this node trusts, and who it is. Any identity that may `get` the store's resources will do. */
export interface NodeIdentity {
  readonly ca: string;
  readonly cert: string;
  readonly key: string;
}

export interface NodeRequest {
  /** Below the image store's API. */
  readonly path: string;
  readonly credentials?: readonly string[];
  readonly silenceMs: number;
  readonly signal: AbortSignal;
}

/** Resolves with the body of a 200, which the caller must read. */
export type AskNode = (node: string, request: NodeRequest) => Promise<Chunks>;

const answerBytesMax = 64 * 1024;

export function nodeClient(state: () => State, identity: () => NodeIdentity | Promise<NodeIdentity>): AskNode {
  return async (name, { path, credentials = [], silenceMs, signal }) => {
    const node = get<Node>(state(), objectKey(resources.nodes, '', name));
    const inside = node && addressBehindNat(node),
      host = inside ?? (node && internalAddress(node));
    const port = node?.metadata.annotations?.['shoal.dev/api-port'];
    if (host === null || port === undefined) throw new Error('it is no longer a node');
    const headers = credentials.length === 0 ? {} : { [credentialsHeader]: credentials.join() };
    const tls = await identity();
    const response = await new Promise<IncomingMessage>((resolve, reject) => {
      // Its certificate has its name, but not its address on the pod network.
      const outgoing = request(
        {
          host,
          port,
          ...(inside && { servername: name }),
          path: imageApi + path,
          headers,
          signal,
          agent: false,
          ...tls,
        },
        resolve,
      );
      const giveUp = (ms: number): NodeJS.Timeout =>
        setTimeout(() => outgoing.destroy(new Error(`${host}:${port} does not answer`)), ms);
      const connecting = giveUp(imageStoreLimits.connectMs),
        answering = giveUp(silenceMs);
      outgoing.on('socket', (socket) => socket.once('connect', () => clearTimeout(connecting)));
      for (const event of ['response', 'close'])
        outgoing.on(event, () => [connecting, answering].forEach(clearTimeout));
      outgoing.on('error', reject).end();
    });
    const body = unlessSilent(response, silenceMs);
    if (response.statusCode === 200) return body;
    throw new Error(textAt(await readJson(body).catch(() => null), 'message') || `HTTP status ${response.statusCode}`);
  };
}

export async function readJson(body: Chunks): Promise<unknown> {
  let bytes = Buffer.alloc(0);
  for await (const chunk of body) {
    bytes = Buffer.concat([bytes, chunk]);
    if (bytes.length > answerBytesMax) throw new Error('the answer is too long');
  }
  return JSON.parse(bytes.toString());
}
