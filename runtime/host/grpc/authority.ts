// Replaces the `:authority` of the requests on an HTTP/2 connection.
//
// Older gRPC libraries send a Unix socket's path there. Node resets such a stream, and has no option to accept it.

import { Transform } from 'node:stream';

const prefaceBytes = 24,
  frameHeaderBytes = 9;
/** HTTP/2's default, which the server doesn't raise. */
const payloadBytesMax = 16_384;
const headersFrame = 1;
const flags = { endHeaders: 0x4, padded: 0x8, priority: 0x20 };
/** In HPACK's static table. */
const authorityIndex = 1;
/**
 * An HPACK string. The server's table of headers stays in step with the client's as long as none of its entries is
 * larger, since it then evicts none earlier.
 */
const shortestAuthority = Buffer.from('\x01x');

/** Takes what a client sends. Fails on a frame that the server would refuse too. */
export function authorityRewriter(): Transform {
  let pending = Buffer.alloc(0),
    hasPreface = false;
  return new Transform({
    transform(chunk: Buffer, _, done): void {
      pending = Buffer.concat([pending, chunk]);
      try {
        while (pending.length >= frameHeaderBytes) {
          const bytes = hasPreface ? frameHeaderBytes + pending.readUIntBE(0, 3) : prefaceBytes;
          if (bytes > frameHeaderBytes + payloadBytesMax) throw new Error('an HTTP/2 frame is too large');
          if (pending.length < bytes) break;
          const part = pending.subarray(0, bytes);
          this.push(hasPreface && part[3] === headersFrame ? rewriteHeaders(part) : part);
          pending = pending.subarray(bytes);
          hasPreface = true;
        }
        done();
      } catch (error) {
        done(error as Error);
      }
    },
  });
}

function rewriteHeaders(frame: Buffer): Buffer {
  const has = (flag: number): boolean => (frame.readUInt8(4) & flag) !== 0;
  // A field may go on in the next frame. No plugin sends that many headers.
  if (!has(flags.endHeaders)) return frame;
  const end = frame.length - (has(flags.padded) ? frame.readUInt8(frameHeaderBytes) : 0);
  let at = frameHeaderBytes + (has(flags.padded) ? 1 : 0) + (has(flags.priority) ? 5 : 0);

  /** RFC 7541, section 5.1. */
  function readInteger(prefixBits: number): number {
    const prefixMax = 2 ** prefixBits - 1;
    let value = frame.readUInt8(at++) & prefixMax;
    for (let shift = 0, continues = value === prefixMax; continues; shift += 7) {
      const byte = frame.readUInt8(at++);
      value += (byte & 0x7f) * 2 ** shift;
      continues = byte >= 0x80;
    }
    return value;
  }
  function skipString(): void {
    const length = readInteger(7);
    at += length;
  }

  while (at < end) {
    const first = frame.readUInt8(at);
    // A whole field from the table, and a change of the table's size, have no strings.
    if (first >= 0x80 || first >> 5 === 1) {
      readInteger(first >= 0x80 ? 7 : 5);
      continue;
    }
    const nameIndex = readInteger(first >= 0x40 ? 6 : 4);
    if (nameIndex === 0) skipString();
    const valueAt = at;
    skipString();
    if (nameIndex !== authorityIndex) continue;
    const rewritten = Buffer.concat([frame.subarray(0, valueAt), shortestAuthority, frame.subarray(at)]);
    rewritten.writeUIntBE(rewritten.length - frameHeaderBytes, 0, 3);
    return rewritten;
  }
  return frame;
}
