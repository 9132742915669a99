// A gRPC server on a Unix socket.

import { rm } from 'node:fs/promises';
import { pipeline } from 'node:stream';
import type { Duplex } from 'node:stream';
import type grpc from '@grpc/grpc-js';
import { joinStreams } from '../join-streams.ts';
import { loadGrpc } from '../libraries.ts';
import { authorityRewriter } from './authority.ts';
import { decode, encode } from './schema.ts';
import type { Decoded, Encodable } from './schema.ts';
import { GrpcError } from './service.ts';
import type { Service } from './service.ts';

/** A handler fails its call by throwing, with a `GrpcError` to choose the code. A stream stays open until it is canceled. */
export type Handlers<S extends Service> = {
  readonly [Method in keyof S['methods']]?: S['methods'][Method][2] extends 'stream'
    ? (request: Decoded<S['methods'][Method][0]>, send: (reply: Encodable<S['methods'][Method][1]>) => void) => void
    : (
        request: Decoded<S['methods'][Method][0]>,
      ) => Encodable<S['methods'][Method][1]> | Promise<Encodable<S['methods'][Method][1]>>;
};

export type Implementation = (server: grpc.Server) => void;

/** Replaces whatever is at `socket`. Resolves with a function that stops the server and cancels its calls. */
export async function serveGrpc(socket: string, implementations: readonly Implementation[]): Promise<() => void> {
  const server = serverWith(implementations);
  await rm(socket, { force: true });
  await new Promise<void>((resolve, reject) => {
    server.bindAsync(`unix://${socket}`, loadGrpc().ServerCredentials.createInsecure(), (error) =>
      error === null ? resolve() : reject(error),
    );
  });
  return () => server.forceShutdown();
}

export interface GrpcAcceptor {
  accept(connection: Duplex): void;
  close(): void;
}

/** Serves the connections of a socket on which the caller listens. */
export function acceptGrpc(implementations: readonly Implementation[]): GrpcAcceptor {
  const server = serverWith(implementations);
  const injector = server.createConnectionInjector(loadGrpc().ServerCredentials.createInsecure());
  function accept(connection: Duplex): void {
    // A failure destroys both streams, and so ends the session.
    const readable = pipeline(connection, authorityRewriter(), () => undefined);
    injector.injectConnection(joinStreams(readable, connection).on('error', () => undefined));
  }
  return { accept, close: () => server.forceShutdown() };
}

function serverWith(implementations: readonly Implementation[]): grpc.Server {
  // With channelz turned off, `forceShutdown` would leave connections open.
  const server = new (loadGrpc().Server)();
  for (const add of implementations) add(server);
  return server;
}

export const serve =
  <S extends Service>(service: S, handlers: Handlers<S>): Implementation =>
  (server) => {
    for (const [method, [request, reply, replies]] of Object.entries(service.methods)) {
      const handler = handlers[method] as ((request: unknown, send?: (reply: unknown) => void) => unknown) | undefined;
      if (handler === undefined) continue;
      const unary: grpc.handleUnaryCall<unknown, unknown> = (call, done) => {
        Promise.resolve()
          .then(() => handler(call.request))
          .then(
            (result) => done(null, result),
            (error: Error) => done(statusOf(error)),
          );
      };
      const stream: grpc.handleServerStreamingCall<unknown, unknown> = (call) => {
        Promise.resolve()
          .then(() => handler(call.request, (each) => void call.write(each)))
          .catch((error: Error) => call.emit('error', statusOf(error)));
      };
      server.register<unknown, unknown>(
        `/${service.name}/${method}`,
        replies === 'stream' ? stream : unary,
        (value) => encode(reply, value as never),
        (bytes) => decode(request, bytes),
        replies === 'stream' ? 'serverStream' : 'unary',
      );
    }
  };

const statusOf = (error: Error): Partial<grpc.StatusObject> => ({
  code: loadGrpc().status[error instanceof GrpcError ? error.code : 'UNKNOWN'],
  details: error.message,
});
