// A gRPC client on a Unix socket. It reconnects by itself.

import type grpc from '@grpc/grpc-js';
import { pluginLimits } from '../../../cluster/limits/plugins.ts';
import { loadGrpc } from '../libraries.ts';
import { decode, encode } from './schema.ts';
import type { Message } from './schema.ts';
import { GrpcError } from './service.ts';
import type { GrpcCode, MethodOf, ReplyFrom, RequestTo, Service } from './service.ts';

export interface GrpcClient {
  /** Rejects with a `GrpcError`. */
  call<S extends Service, Method extends MethodOf<S>>(
    service: S,
    method: Method,
    request: RequestTo<S, Method>,
    timeoutMs: number,
    signal?: AbortSignal,
  ): Promise<ReplyFrom<S, Method>>;
  /** Calls back until the stream ends, and then resolves with the error, or with null if the server ended it. */
  stream<S extends Service, Method extends MethodOf<S>>(
    service: S,
    method: Method,
    request: RequestTo<S, Method>,
    onReply: (reply: ReplyFrom<S, Method>) => void,
  ): Promise<GrpcError | null>;
  /** Cancels all calls and streams. */
  close(): void;
}

export interface GrpcLimits {
  readonly messageBytesMax: number;
  readonly reconnectMs: number;
}

export function connectGrpc(socket: string, { messageBytesMax, reconnectMs }: GrpcLimits = pluginLimits): GrpcClient {
  const { Client, Metadata, credentials } = loadGrpc();
  const client = new Client(`unix://${socket}`, credentials.createInsecure(), {
    'grpc.enable_http_proxy': 0,
    'grpc.enable_channelz': 0,
    'grpc.enable_retries': 0,
    'grpc.use_local_subchannel_pool': 1,
    'grpc.max_receive_message_length': messageBytesMax,
    'grpc.max_reconnect_backoff_ms': reconnectMs,
  });
  const active = new Set<grpc.ClientUnaryCall>();
  const track = (call: grpc.ClientUnaryCall): void => void active.add(call.on('status', () => active.delete(call)));

  return {
    call: (service, method, request, timeoutMs, signal) =>
      new Promise((resolve, reject) => {
        signal?.throwIfAborted();
        const call = client.makeUnaryRequest(
          ...codec(service, method),
          request,
          Metadata.fromHttp2Headers(service.headers ?? {}),
          { deadline: Date.now() + timeoutMs },
          (error, reply) => {
            if (error) reject(errorOf(error));
            else resolve(reply as ReplyFrom<typeof service, typeof method>);
          },
        );
        track(call);
        signal?.addEventListener('abort', () => call.cancel());
      }),
    stream: (service, method, request, onReply) =>
      new Promise((resolve) => {
        const stream = client.makeServerStreamRequest(...codec(service, method), request);
        track(stream);
        stream.on('data', onReply);
        stream.on('error', (error: grpc.ServiceError) => resolve(errorOf(error)));
        stream.on('end', () => resolve(null));
      }),
    close() {
      for (const call of active) call.cancel();
      client.close();
    },
  };
}

function codec(
  { name, methods }: Service,
  method: string,
): [string, (value: object) => Buffer, (bytes: Buffer) => unknown] {
  const [request, reply] = methods[method] as readonly [Message, Message];
  return [`/${name}/${method}`, (value) => encode(request, value as never), (bytes) => decode(reply, bytes)];
}

const errorOf = ({ code, details }: grpc.ServiceError): GrpcError =>
  new GrpcError(loadGrpc().status[code] as GrpcCode, details);
