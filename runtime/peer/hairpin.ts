// Finds out whether a node whose address is its router's can reach itself there. Many routers send nothing back in.

import { once } from 'node:events';
import { connect, createServer } from 'node:net';
import type { Settings } from './settings.ts';

/** The router is one hop away. This leaves room for one lost packet. */
const answerMs = 1_500;

/** Call before the API listens. A worker has no port that a router forwards, so it can only assume the worst. */
export async function lacksHairpin({ hostIP, hostIPSource, apiHosts, apiPort, role }: Settings): Promise<boolean> {
  if (hostIPSource !== 'external') return false;
  if (role === 'worker') return true;
  const server = createServer((socket) => socket.destroy());
  await once(server.listen(apiPort, apiHosts.at(-1)), 'listening');
  const socket = connect(apiPort, hostIP);
  try {
    // The router itself may have that port, so the connection must also arrive here.
    const signal = AbortSignal.timeout(answerMs);
    await Promise.all([once(socket, 'connect', { signal }), once(server, 'connection', { signal })]);
    return false;
  } catch {
    return true;
  } finally {
    socket.destroy();
    server.close();
  }
}
