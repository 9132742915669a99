// How QEMU's programs reach a store: NBD over TLS, with a pre-shared key that they read from a file.

import { getDiffieHellman } from 'node:crypto';
import { mkdirSync, mkdtempSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import type { StoreTarget } from '../../../cluster/ports/replicated-storage.ts';
import { replaceFile } from '../../host/replace-file.ts';
import type { VolumePaths } from './paths.ts';
import type { Range } from './ranges.ts';
import { toolWithin } from './tools.ts';

export interface Remote extends Pick<StoreTarget, 'address' | 'export'> {
  /** The directory of the key. */
  readonly keys: string;
}

export const nbdOptions = ({ address: { host, port }, export: name }: Omit<Remote, 'keys'>): object => ({
  driver: 'nbd',
  server: { type: 'inet', host, port: String(port) },
  export: name,
  'tls-creds': 'tls',
});

/** The arguments that make qemu-img or qemu-io open this export. */
export const imageArguments = (remote: Remote, options: object = {}): string[] => [
  ...tlsArguments(remote.keys, 'client'),
  `json:${JSON.stringify({ ...nbdOptions(remote), ...options })}`,
];

/** Runs one command of qemu-io, such as `flush`. */
export async function request(
  remote: Remote,
  command: string,
  timeoutMs: number,
  flags: readonly string[] = [],
): Promise<void> {
  await toolWithin(timeoutMs, 'qemu-io', ...flags, '-c', command, ...imageArguments(remote));
}

export async function readRange(
  remote: Remote,
  { start, length }: Range,
  path: string,
  timeoutMs: number,
): Promise<void> {
  const range = { driver: 'raw', offset: start, size: length, file: nbdOptions(remote) };
  const image = [...tlsArguments(remote.keys, 'client'), `json:${JSON.stringify(range)}`];
  await toolWithin(timeoutMs, 'qemu-img', 'convert', '-O', 'raw', ...image, path);
}

/** `key` is in hexadecimal. A server reads the file at each handshake, so this also revokes its former key. */
export function writeKey(directory: string, key: string): void {
  if (!/^([0-9a-f]{2}){16,64}$/.test(key))
    throw new Error('the key of a replicated volume must be 16 to 64 bytes in hexadecimal');
  mkdirSync(directory, { recursive: true, mode: 0o700 });
  replaceFile(join(directory, 'keys.psk'), `qemu:${key}\n`, { durable: false });
}

/** Without this file, a server spends seconds at each start in the search for a prime. It holds group 14 of RFC 3526. */
export function writeDhParameters(directory: string): void {
  // In DER, a sequence of two integers: the prime, of 2,048 bits, and the generator 2.
  const der = Buffer.from(`308201080282010100${getDiffieHellman('modp14').getPrime('hex')}020102`, 'hex');
  const pem = `-----BEGIN DH PARAMETERS-----\n${der.toString('base64').replace(/.{64}/g, '$&\n')}\n-----END DH PARAMETERS-----\n`;
  replaceFile(join(directory, 'dh-params.pem'), pem, { durable: false });
}

/** Calls `use` with a private directory that holds the key, and may hold other temporary files. */
export async function withKey<Result>(
  { run }: VolumePaths,
  key: string,
  use: (keys: string) => Promise<Result>,
): Promise<Result> {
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
export const tlsArguments = (keys: string, endpoint: 'client' | 'server'): string[] => [
  '--object',
  `tls-creds-psk,id=tls,dir=${keys},endpoint=${endpoint},priority=NORMAL:-CIPHER-ALL:+AES-128-GCM`,
];
