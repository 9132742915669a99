// Where a node's probes start and end, and the site of a node whose pods share the host's network.

import { createSocket } from 'node:dgram';
import type { Socket } from 'node:dgram';
import { once } from 'node:events';
import { connect, createServer } from 'node:net';
import type { Server } from 'node:net';
import { pathLimits } from '../../../cluster/limits/paths.ts';
import { pathProbePort } from '../../../cluster/objects/network/node-network.ts';
import { readLinks } from '../podnetwork/host.ts';
import type { Address } from './prober.ts';

export interface ProbeSite {
  readonly socket: Socket;
  readonly mtu: number;
  /** For each group, whether any of its addresses accepts a TCP connection from here. */
  connect(groups: readonly (readonly Address[])[]): Promise<readonly boolean[]>;
  isIntact(): Promise<boolean>;
  close(): void;
}

export async function openHostSite(hostIP: string): Promise<ProbeSite> {
  const links = await readLinks().catch(() => []);
  const link = links.find(({ addresses }) => addresses.includes(hostIP));
  // Behind NAT, the node's address is not one of the host's.
  const host = link === undefined ? '0.0.0.0' : hostIP;
  const socket = createSocket('udp4').bind(pathProbePort, host),
    server = createServer().listen(pathProbePort, host);
  const close = serve(socket, server);
  try {
    await Promise.all([once(socket, 'listening'), once(server, 'listening')]);
  } catch (error) {
    close();
    throw error;
  }
  return {
    socket,
    mtu: Math.min(link?.mtu ?? 1_500, 9_000),
    connect: connectFromHost,
    isIntact: async () => true,
    close,
  };
}

/** Accepts connections only to show that it can. Returns a function that closes both sockets. */
export function serve(socket: Socket, server: Server): () => void {
  server.maxConnections = pathLimits.connectionsMax;
  server
    .on('error', () => undefined)
    .on('connection', (client) => client.destroy())
    .unref();
  socket.on('error', () => undefined).unref();
  return () => {
    socket.close();
    server.close();
  };
}

export function connectFromHost(groups: readonly (readonly Address[])[]): Promise<readonly boolean[]> {
  return Promise.all(
    groups.map((group) =>
      Promise.any(group.map(accepts)).then(
        () => true,
        () => false,
      ),
    ),
  );
}

/** A refusal proves nothing, because firewalls send those too. */
async function accepts({ ip, port }: Address): Promise<void> {
  const socket = connect(port, ip).on('error', () => undefined);
  await once(socket, 'connect', { signal: AbortSignal.timeout(pathLimits.connectTimeoutMs) }).finally(() =>
    socket.destroy(),
  );
}
