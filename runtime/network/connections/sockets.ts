// Ends TCP sockets with `ss --kill`. Their program gets ECONNABORTED at once, whether it is sending or waiting.

import { once } from 'node:events';
import type { FileHandle } from 'node:fs/promises';
import { connect, createServer } from 'node:net';
import type { AddressInfo } from 'node:net';
import { podNetworkLimits } from '../../../cluster/limits/pod-network.ts';
import { runTool } from '../../host/command.ts';
import type { Address, SocketPair } from './flows.ts';

/** A socket that has got the peer's FIN is left alone: it blocks no reader, and may hold data that is not read yet. */
const states = ['established', 'syn-sent', 'fin-wait-1', 'fin-wait-2'].flatMap((state) => ['state', state]);

/** `namespace` is an open network namespace, or null for the host's. A kernel that can't do this reports no error. */
export async function endSockets(namespace: FileHandle | null, sockets: readonly SocketPair[]): Promise<void> {
  const enter = namespace === null ? [] : ['nsenter', `--net=/proc/${process.pid}/fd/${namespace.fd}`];
  const size = podNetworkLimits.socketsPerCommandMax;
  for (let at = 0; at < sockets.length; at += size) {
    // Without a filter, `ss` would end every socket.
    const filter = sockets
      .slice(at, at + size)
      .map(filterOf)
      .join(' or ');
    const [program = '', ...args] = [...enter, 'ss', '--kill', '--tcp', '--numeric', ...states, filter];
    const { ok, error } = await runTool(program, args);
    if (!ok) throw new Error(error.split('\n')[0]);
  }
}

const filterOf = ({ local, peer }: SocketPair): string => `( src ${textOf(local)} and dst ${textOf(peer)} )`;
const textOf = ({ ip, port }: Address): string => (ip.includes(':') ? `[${ip}]:${port}` : `${ip}:${port}`);

/** Tries it on a connection of its own over loopback. The kernel needs CONFIG_INET_DIAG_DESTROY. */
export async function canEndSockets(): Promise<boolean> {
  const ip = '127.0.0.1';
  const server = createServer((socket) => socket.on('error', () => socket.destroy()).pipe(socket));
  await once(server.listen(0, ip), 'listening');
  const { port } = server.address() as AddressInfo;
  const client = connect(port, ip);
  try {
    await once(client, 'connect');
    const isEnded = once(client, 'data').then(
      () => false,
      () => true,
    );
    await endSockets(null, [{ local: { ip, port: client.localPort ?? 0 }, peer: { ip, port } }]);
    // A socket that has survived gets its echo.
    client.write('?');
    return await isEnded;
  } finally {
    client.destroy();
    server.close();
  }
}
