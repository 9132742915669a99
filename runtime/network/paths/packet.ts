// The datagrams of a path probe. An answer is as long as its question, so it tests the way back and amplifies nothing.
//
//   0: "shoal"   5: 1 for a question, 2 for an answer   6: the sender's MTU   8: id   16: hash of the probed node's name

import { shortHash } from '../podnetwork/names.ts';

export interface Packet {
  readonly kind: 'question' | 'answer';
  readonly mtu: number;
  /** 16 hex digits. */
  readonly id: string;
  /** See `nodeTag`. */
  readonly tag: string;
  /** With the IP and UDP headers, so that it compares with an MTU. */
  readonly bytes: number;
}

export const smallPacketBytes = 64;
const magic = 'shoal',
  headerBytes = 28,
  kinds = [undefined, 'question', 'answer'] as const;

export const nodeTag = (name: string): string => shortHash(name);

export function encodePacket({ kind, mtu, id, tag, bytes }: Packet): Buffer {
  const data = Buffer.alloc(bytes - headerBytes);
  data.write(magic, 'latin1');
  data.writeUInt8(kinds.indexOf(kind), 5);
  data.writeUInt16BE(mtu, 6);
  data.write(id + tag, 8, 'hex');
  return data;
}

export function decodePacket(data: Buffer): Packet | null {
  const bytes = data.length + headerBytes,
    kind = kinds[data[5] ?? 0];
  if (bytes < smallPacketBytes || kind === undefined || data.toString('latin1', 0, 5) !== magic) return null;
  const mtu = data.readUInt16BE(6);
  return mtu < smallPacketBytes
    ? null
    : { kind, mtu, id: data.toString('hex', 8, 16), tag: data.toString('hex', 16, 22), bytes };
}
