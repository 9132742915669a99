// Runs a command in a container, or attaches to one, over Kubernetes' WebSocket protocol.

import { once } from 'node:events';
import type { IncomingMessage } from 'node:http';
import type { Socket } from 'node:net';
import type { Writable } from 'node:stream';
import { text } from 'node:stream/consumers';
import { WebSocket } from 'ws';
import { listAt, textAt } from '../../cluster/objects/fields.ts';
import { sdkLimits } from '../../sdk/limits.ts';
import { openConnection } from '../host/http/connect.ts';
import { addressOf } from '../host/http/proxy-settings.ts';
import type { Endpoint } from './kubeconfig.ts';

export interface Streams {
  /** If it throws, so does the call. */
  readonly stdin?: AsyncIterable<Uint8Array> | undefined;
  /** Neither output is ended. */
  readonly stdout: Writable;
  readonly stderr: Writable;
  /** The program gets a terminal of this one's size. */
  readonly terminal?: NodeJS.WriteStream | undefined;
  readonly signal?: AbortSignal | undefined;
}

export interface ContainerName {
  readonly namespace: string;
  readonly pod: string;
  readonly container: string;
}

const channel = { stdin: 0, stdout: 1, stderr: 2, status: 3, resize: 4, close: 255 };
/** Far below the server's limit for a message. */
const messageBytesMax = 128 * 1024;
const keepAliveMs = 15_000;

/** Resolves with the command's exit code. Without a command it attaches, and resolves with 0 when the output ends. */
export async function remoteCommand(
  endpoint: Endpoint,
  { namespace, pod, container }: ContainerName,
  command: readonly string[] | null,
  { stdin, stdout, stderr, terminal, signal }: Streams,
): Promise<number> {
  signal?.throwIfAborted();
  const wanted = { stdin: stdin !== undefined, stdout: true, stderr: !terminal, tty: terminal !== undefined };
  const query = new URLSearchParams([
    ['container', container],
    ...Object.entries(wanted).map(([name, value]): [string, string] => [name, `${value}`]),
    ...(command ?? []).map((word): [string, string] => ['command', word]),
  ]);
  const path = `/api/v1/namespaces/${namespace}/pods/${pod}/${command === null ? 'attach' : 'exec'}?${query}`;
  const ws = await openWebSocket(endpoint, path);
  const { promise: ended, resolve, reject } = Promise.withResolvers<string>();
  let status = '',
    blocked = 0;

  function deliver(output: Writable, data: Buffer): void {
    if (data.length === 0) return;
    if (++blocked > 1) ws.pause();
    output.write(data, (error) => {
      if (error) reject(error);
      if (--blocked === 0) ws.resume();
    });
  }
  /** False once the connection has closed. */
  const send = (number: number, data: Uint8Array): Promise<boolean> =>
    new Promise((sent) => ws.send(Buffer.concat([Buffer.of(number), data]), (error) => sent(!error)));
  async function feed(input: AsyncIterable<Uint8Array>): Promise<void> {
    for await (const chunk of input)
      for (let at = 0; at < chunk.length; at += messageBytesMax)
        if (!(await send(channel.stdin, chunk.subarray(at, at + messageBytesMax)))) return;
    await send(channel.close, Buffer.of(channel.stdin));
  }
  const resize = (): void =>
    void send(channel.resize, Buffer.from(JSON.stringify({ Width: terminal?.columns, Height: terminal?.rows })));
  const abort = (): void => reject(signal?.reason);

  ws.on('message', (message: Buffer) => {
    if (message[0] !== channel.status) deliver(message[0] === channel.stdout ? stdout : stderr, message.subarray(1));
    else if ((status = message.toString('utf8', 1)) !== '') resolve(status);
  });
  ws.on('close', () => reject(new Error(`the connection to the pod ${pod} was lost`))).resume();
  signal?.addEventListener('abort', abort);
  if (signal?.aborted) abort();
  if (terminal?.on('resize', resize)) resize();
  if (stdin !== undefined) feed(stdin).catch(reject);
  try {
    return exitCodeOf(JSON.parse(await ended));
  } finally {
    signal?.removeEventListener('abort', abort);
    terminal?.off('resize', resize);
    ws.terminate();
  }
}

function exitCodeOf(status: unknown): number {
  if (textAt(status, 'status') === 'Success') return 0;
  const cause = listAt(status, 'details.causes').find((each) => textAt(each, 'reason') === 'ExitCode');
  if (cause === undefined) throw new Error(textAt(status, 'message').replace('Internal error occurred: ', ''));
  return Number(textAt(cause, 'message'));
}

/** Asks the first peer that takes a connection. The socket is returned paused, so that no message is missed. */
async function openWebSocket(endpoint: Endpoint, path: string): Promise<WebSocket> {
  const { token, proxyUrl = '', headers: identity, ...tls } = endpoint.credentials();
  const failures: string[] = [];
  for (const server of endpoint.servers) {
    const url = new URL(`${server.replace(/\/$/, '')}${path}`),
      isSecure = url.protocol === 'https:';
    const target = { address: addressOf(url), proxy: proxyUrl ? new URL(proxyUrl) : null, tls: isSecure ? tls : null };
    const socket = await openConnection(target, AbortSignal.timeout(sdkLimits.requestTimeoutMs)).catch(
      (error: Error) => void failures.push(`${url.host}: ${error.message}`),
    );
    if (socket === undefined) continue;
    const headers = isSecure ? { ...identity, ...(token !== '' && { authorization: `Bearer ${token}` }) } : {};
    return upgrade(url, socket.setKeepAlive(true, keepAliveMs), headers);
  }
  throw new Error(`no peer answers: ${failures.join('; ')}`);
}

async function upgrade(url: URL, socket: Socket, headers: object): Promise<WebSocket> {
  const options = { headers, perMessageDeflate: false, createConnection: () => socket };
  const ws = new WebSocket(url, 'v5.channel.k8s.io', options as never);
  async function refuse(response: IncomingMessage): Promise<void> {
    const body = await text(response).catch(() => '');
    const message = /"message":("(?:[^"\\]|\\.)*")/.exec(body)?.[1];
    ws.emit('error', new Error(message === undefined ? `HTTP ${response.statusCode}` : JSON.parse(message)));
    socket.destroy();
  }
  ws.on('unexpected-response', (_request, response) => void refuse(response));
  // An error is followed by "close".
  ws.on('error', () => undefined).on('open', () => ws.pause());
  await once(ws, 'open');
  return ws;
}
