// How QEMU's programs reach a store: NBD over TLS, with a pre-shared key that they read from a file.

import { mkdirSync, mkdtempSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import type { StoreTarget } from '../../../cluster/ports/replicated-storage.ts';
import { replaceFile } from '../../host/replace-file.ts';
import type { VolumePaths } from './paths.ts';
import { toolWithin } from './tools.ts';

export interface Remote extends Pick<StoreTarget, 'address' | 'export'> {
  /** The directory of the key. */
  readonly keys: string;
}

export const nbdOptions = ({ address: { host, port }, export: name }: Omit<Remote, 'keys'>): object =>
  ({ 'driver': 'nbd', 'server': { type: 'inet', host, port: String(port) }, 'export': name, 'tls-creds': 'tls' });

/** The arguments that make qemu-img or qemu-io open this export. */
export const imageArguments = (remote: Remote, options: object = {}): string[] =>
  [...tlsArguments(remote.keys, 'client'), `json:${JSON.stringify({ ...nbdOptions(remote), ...options })}`];

/** Runs one command of qemu-io, such as `flush`. */
export async function request(remote: Remote, command: string, timeoutMs: number): Promise<void> {
  await toolWithin(timeoutMs, 'qemu-io', '-c', command, ...imageArguments(remote));
}

/** `key` is in hexadecimal. A server reads the file at each handshake, so this also revokes its former key. */
export function writeKey(directory: string, key: string): void {
  if (!/^([0-9a-f]{2}){16,64}$/.test(key)) throw new Error('the key of a replicated volume must be 16 to 64 bytes in hexadecimal');
  mkdirSync(directory, { recursive: true, mode: 0o700 });
  replaceFile(join(directory, 'keys.psk'), `qemu:${key}\n`, { durable: false });
}

/** Calls `use` with a private directory that holds the key, and may hold other temporary files. */
export async function withKey<Result>({ run }: VolumePaths, key: string, use: (keys: string) => Promise<Result>): Promise<Result> {
  mkdirSync(run, { recursive: true, mode: 0o700 });
  const keys = mkdtempSync(join(run, 'key-'));
  try {
    writeKey(keys, key);
    return await use(keys);
  } finally {
    rmSync(keys, { recursive: true, force: true });
  }
}

/** GnuTLS would choose a cipher that takes more than twice the processor time. */
export const tlsArguments = (keys: string, endpoint: 'client' | 'server'): string[] =>
  ['--object', `tls-creds-psk,id=tls,dir=${keys},endpoint=${endpoint},priority=NORMAL:-CIPHER-ALL:+AES-128-GCM`];
