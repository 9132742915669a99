// Cuts a zstd stream at the ends of its frames (RFC 8878). Node's decoder silently drops whatever follows a frame in
// the same chunk, and pzstd and zstd:chunked write many frames.

/** The next part of the stream. The layout gets its value as a number, unless it is skipped. */
interface Part {
  readonly bytes: number;
  readonly use: 'read' | 'skip' | 'skip-to-end';
}

const frameMagic = 0xfd2fb528;
const isSkippableMagic = (magic: number): boolean => magic >>> 4 === 0x184d2a5;

export const startsZstd = (head: Buffer): boolean =>
  head.length >= 4 && (head.readUInt32LE() === frameMagic || isSkippableMagic(head.readUInt32LE()));

/** Ends at the first thing that is no frame, such as the zeros with which tar pads its output. */
export async function* cutAtFrames(chunks: AsyncIterable<Buffer>): AsyncGenerator<Buffer> {
  const parts = layout();
  let part = parts.next().value,
    done = 0,
    value = 0;
  for await (const chunk of chunks) {
    let start = 0;
    for (let at = 0; part !== undefined && (at < chunk.length || done === part.bytes);) {
      const count = Math.min(part.bytes - done, chunk.length - at);
      if (part.use === 'read' && count > 0) value += chunk.readUIntLE(at, count) * 256 ** done;
      at += count;
      if ((done += count) < part.bytes) break;
      if (part.use === 'skip-to-end') yield chunk.subarray(start, (start = at));
      part = parts.next(value).value;
      done = value = 0;
    }
    if (part === undefined) return;
    if (start < chunk.length) yield chunk.subarray(start);
  }
}

function* layout(): Generator<Part, undefined, number> {
  for (;;) {
    const magic = yield { bytes: 4, use: 'read' };
    if (isSkippableMagic(magic)) {
      yield { bytes: yield { bytes: 4, use: 'read' }, use: 'skip-to-end' };
      continue;
    }
    if (magic !== frameMagic) return;
    const flags = yield { bytes: 1, use: 'read' },
      singleSegment = (flags >> 5) & 1;
    const dictionaryBytes = [0, 1, 2, 4][flags & 3] ?? 0,
      sizeBytes = [singleSegment, 2, 4, 8][flags >> 6] ?? 0;
    yield { bytes: 1 - singleSegment + dictionaryBytes + sizeBytes, use: 'skip' };
    for (let isLast = false; !isLast;) {
      const header = yield { bytes: 3, use: 'read' },
        isRepeatedByte = ((header >> 1) & 3) === 1;
      isLast = (header & 1) === 1;
      yield { bytes: isRepeatedByte ? 1 : header >> 3, use: 'skip' };
    }
    const checksumBytes = flags & 4 ? 4 : 0;
    yield { bytes: checksumBytes, use: 'skip-to-end' };
  }
}
