// Whether an address or a port of it can be listened at, found out before anything depends on it.

import { createServer } from 'node:net';
import type { AddressInfo } from 'node:net';
import { isOutOfDescriptors } from './descriptors.ts';

/** The port, once it is free again; 0 takes any. Rejects where somebody holds it. */
export function freePort(wanted: number, host = '127.0.0.1'): Promise<number> {
  return new Promise((done, fail) => {
    const server = createServer();
    server.once('error', fail);
    server.listen(wanted, host, () => {
      const { port } = server.address() as AddressInfo;
      server.close(() => done(port));
    });
  });
}

export function isOwnAddress(ip: string): Promise<boolean> {
  return freePort(0, ip).then(() => true, isOutOfDescriptors);
}

/** Throws an error that names the flag by which another one is chosen. `at`: `host:port`. */
export async function mustBeFree(at: string, what: string, flag: string): Promise<void> {
  const cut = at.lastIndexOf(':'), host = at.slice(0, cut).replace(/^\[|\]$/g, '');
  try {
    await freePort(Number(at.slice(cut + 1)), host);
  } catch (error) {
    const { code = '', message } = error as NodeJS.ErrnoException;
    const why = code === 'EADDRINUSE' ? 'the port is already in use'
      : code === 'EADDRNOTAVAIL' ? 'this machine has no such address'
        : code === 'EACCES' ? 'permission denied' : message;
    throw new Error(`${what} can't be served at ${at}: ${why}; choose another address with ${flag}`);
  }
}
