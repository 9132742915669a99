// Unpacks a trace that is compressed. Its first bytes tell the format, whatever the file is called.

import { spawnSync } from 'node:child_process';
import { gunzipSync, zstdDecompressSync } from 'node:zlib';
import { scenarioLimits } from '../limits.ts';

const { traceBytesMax } = scenarioLimits;

/** Node has no bzip2 or xz. */
const programs = { bzip2: /^425a683[1-9]3141/, xz: /^fd377a585a00/ };
/** A frame, or the skippable one with which pzstd begins. */
const zstdMagic = /^(28b52ffd|5.2a4d18)/;

/** Returns other bytes as they are. Throws an `Error` with the cause. */
export function decompress(bytes: Buffer): Buffer {
  const unpacked = unpack(bytes);
  const isArchive =
    unpacked.toString('hex', 0, 4) === '504b0304' || /^ustar(\0|  \0)/.test(unpacked.toString('latin1', 257, 265));
  if (isArchive) throw new Error('it is an archive or a workbook; unpack it, or save it as CSV');
  return unpacked;
}

function unpack(bytes: Buffer): Buffer {
  const magic = bytes.toString('hex', 0, 6);
  const [program] = Object.entries(programs).find(([, pattern]) => pattern.test(magic)) ?? [];
  try {
    if (magic.startsWith('1f8b')) return gunzipSync(bytes, { maxOutputLength: traceBytesMax });
    if (zstdMagic.test(magic)) return zstdDecompressSync(bytes, { maxOutputLength: traceBytesMax });
    if (program === undefined) return bytes;
    const { error, status, stdout, stderr } = spawnSync(program, ['-dc'], { input: bytes, maxBuffer: traceBytesMax });
    if (error !== undefined || status !== 0) throw error ?? new Error(stderr.toString().trim().split('\n')[0]);
    return stdout;
  } catch (cause) {
    const { code, message } = cause as NodeJS.ErrnoException;
    if (code === 'ENOENT') throw new Error(`install ${program}, or unpack the file`, { cause });
    const isTooLarge = code === 'ERR_BUFFER_TOO_LARGE' || code === 'ENOBUFS';
    throw new Error(
      isTooLarge ? `it unpacks to more than ${traceBytesMax / 2 ** 20} MiB` : `it is damaged: ${message}`,
      { cause },
    );
  }
}
