// A peer's identity: an Ed25519 key in `DIR/identity.key`, readable by its owner alone. Whoever has the file
// is the peer; without it the peer is another one.

import { existsSync } from 'node:fs';
import { readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { generateKeyPair, privateKeyFromProtobuf, privateKeyToProtobuf } from '@libp2p/crypto/keys';
import { peerIdFromPrivateKey } from '@libp2p/peer-id';
import { peerId } from '../../../cluster/ids.ts';
import type { PeerId } from '../../../cluster/ids.ts';
import { writeOwnFile } from '../../host/ownership.ts';

export type PrivateKey = Extract<ReturnType<typeof privateKeyFromProtobuf>, { type: 'Ed25519' }>;

/** The directory's key; a new one is made, and durable before it is used, if there is none. `settings`: those of a new peer. */
export async function loadIdentity(directory: string, settings?: object): Promise<PrivateKey> {
  const path = join(directory, 'identity.key');
  const text = await readIfThere(path);
  if (text !== null) return decode(path, text);
  const key = await generateKeyPair('Ed25519');
  // Another process may have started here meanwhile.
  if (existsSync(path)) return loadIdentity(directory, settings);
  writeOwnFile(directory, 'identity.key', `${Buffer.from(privateKeyToProtobuf(key)).toString('base64')}\n`, { settings });
  return key;
}

/** The id of the peer whose directory this is; its identity is made if there is none. */
export async function createNetworkIdentity(dir: string): Promise<PeerId> {
  return peerId(peerIdFromPrivateKey(await loadIdentity(dir)).toString());
}

function decode(path: string, text: string): PrivateKey {
  try {
    const key = privateKeyFromProtobuf(Buffer.from(text.trim(), 'base64'));
    if (key.type === 'Ed25519') return key;
  } catch {
    // Told below, with what to do.
  }
  throw new Error(`${path} holds no Ed25519 key. Restore it from a backup; if there is none, remove the `
    + 'peer\'s directory and join again as a new peer: without its key it can\'t prove its identity.');
}

async function readIfThere(path: string): Promise<string | null> {
  try {
    return await readFile(path, 'utf8');
  } catch (error) {
    if (error instanceof Error && 'code' in error && error.code === 'ENOENT') return null;
    throw error;
  }
}
