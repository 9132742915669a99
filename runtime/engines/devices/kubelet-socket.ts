// The socket on which device plugins register. gRPC is loaded when the first one connects.

import { once } from 'node:events';
import { closeSync, openSync, readdirSync, rmSync } from 'node:fs';
import { createServer } from 'node:net';
import { basename, join } from 'node:path';
import type { GrpcAcceptor } from '../../host/grpc/server.ts';
import { apiVersion, registration } from './messages.ts';

/** Resolves with a function that stops listening. */
export async function listenForPlugins(
  dir: string,
  register: (resource: string, socket: string) => Promise<void>,
  log: (line: string) => void,
): Promise<() => void> {
  // Plugins take the loss of their sockets as the sign to register again.
  for (const entry of readdirSync(dir, { withFileTypes: true }))
    if (entry.isSocket()) rmSync(join(dir, entry.name), { force: true });
  // A socket's path has at most 107 bytes, and a plugin chose its name for a shorter directory than ours may be.
  const fd = openSync(dir, 'r'),
    short = process.platform === 'linux' ? `/proc/self/fd/${fd}` : dir;
  let acceptor: Promise<GrpcAcceptor> | undefined,
    requests = 0;

  async function admit(version: string, endpoint: string, resource: string): Promise<void> {
    if (version !== apiVersion)
      throw new Error(`requested API version "${version}" is not supported; use ${apiVersion}`);
    if (basename(endpoint) !== endpoint || endpoint === '')
      throw new Error(`the endpoint must be the name of a socket in ${dir}`);
    await register(resource, join(short, endpoint));
  }

  async function load(): Promise<GrpcAcceptor> {
    const { acceptGrpc, serve } = await import('../../host/grpc/server.ts');
    return acceptGrpc([
      serve(registration, {
        async Register({ version, endpoint, resource }) {
          requests += 1;
          await admit(version, endpoint, resource).catch((error: Error) => {
            log(`warning: refused the device plugin of ${JSON.stringify(resource)}: ${error.message}`);
            throw error;
          });
          return {};
        },
      }),
    ]);
  }

  const server = createServer((socket) => {
    const requestsBefore = requests;
    socket.on('error', () => socket.destroy());
    socket.on('close', () => {
      if (socket.bytesRead > 0 && requests === requestsBefore)
        log(`warning: a device plugin connected, but sent no valid ${apiVersion} registration; check its log`);
    });
    (acceptor ??= load())
      .then(({ accept }) => accept(socket))
      .catch((error: Error) => {
        log(`warning: can't serve a device plugin: ${error.message}`);
        socket.destroy();
      });
  });
  await once(server.listen(join(short, 'kubelet.sock')).unref(), 'listening').catch((error: unknown) => {
    closeSync(fd);
    throw error;
  });
  return () => {
    server.close();
    closeSync(fd);
    acceptor?.then(
      ({ close }) => close(),
      () => undefined,
    );
  };
}
