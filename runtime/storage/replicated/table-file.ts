// The file that holds a table of hashes: a header, and a row of fixed size for each block. The peer handles it in
// slices, so it never holds a whole table. All calls here block, and are only for files in /run.
//
// The header and each row have a checksum. A row that fails it, or is missing, reads as blank. That makes it safe to
// copy the file while it changes.

import { closeSync, existsSync, openSync, readSync, truncateSync, writeSync } from 'node:fs';
import { setImmediate as pause } from 'node:timers/promises';
import { crc32 } from 'node:zlib';
import { volumeEngineLimits } from '../../../cluster/limits/volume-engine.ts';
import { blankRow, rowStates, unreadableHash, zerosHash } from '../../../cluster/objects/records/volumes/hash-table.ts';
import type { Rounds, Row } from '../../../cluster/objects/records/volumes/hash-table.ts';

export interface TableHeader {
  readonly id: string;
  readonly sizeBytes: number;
  /** The run of the store, and its bitmap of the writes since the last fold. */
  readonly run: string;
  readonly bitmap: string;
  readonly generation: number;
  readonly rounds: Rounds;
  /** The generation of the last refresh, and the block at which the next one starts to read. */
  readonly refreshedAt: number;
  readonly nextBlock: number;
  /** No row has changed since the table was last saved. */
  readonly isSaved: boolean;
}

/** The blocks from `first` up to, but not including, `end`. */
export interface Span {
  readonly first: number;
  readonly end: number;
}

const { hashBlockBytes, tableSliceRows } = volumeEngineLimits;
const magic = 'shoal-hashes-1';
const headerBytes = 2_048;
const sectorBytes = 512;
const rowBytes = 48;
/** The offsets in a row. A hash takes a byte for its kind, and 16 for its value. */
const at = { state: 0, hasChanged: 1, entry: 2, found: 19, readAt: 36, writtenAt: 40, checksum: 44 };
const hashBytes = 16;
/** Any other hash has the kind after these. */
const specialHashes = [null, zerosHash, unreadableHash];

export const allOf = ({ sizeBytes }: Pick<TableHeader, 'sizeBytes'>): Span => ({
  first: 0,
  end: Math.ceil(sizeBytes / hashBlockBytes),
});

/** Reads the header of a table of hashes. Null if the file is missing, damaged or of another format. */
export function readHeader(path: string): TableHeader | null {
  if (!existsSync(path)) return null;
  const [format, checksum, text = ''] = readBytes(path, 0, headerBytes).toString().split('\n');
  return format === magic && checksum === String(crc32(text)) ? (JSON.parse(text) as TableHeader) : null;
}

/** Writes the header, and gives the file its size, in whole sectors for the sake of NBD. */
export function writeHeader(path: string, header: TableHeader): void {
  const text = JSON.stringify(header);
  const bytes = Buffer.from(`${magic}\n${crc32(text)}\n${text}\n`);
  if (bytes.length > headerBytes) throw new Error('the header of the table of hashes is too long');
  truncateSync(path, headerBytes + Math.ceil((allOf(header).end * rowBytes) / sectorBytes) * sectorBytes);
  writeBytes(path, 0, bytes);
}

export function updateHeader(path: string, changes: Partial<TableHeader>): TableHeader {
  const old = readHeader(path);
  if (old === null) throw new Error('the table of hashes is gone');
  const header = { ...old, ...changes };
  writeHeader(path, header);
  return header;
}

export const readRow = (path: string, block: number): Row => decode(readBytes(path, offsetOf(block), rowBytes), block);

/**
 * Calls `visit` with each block's row in the first file, and its rows in the others. A row that it returns replaces the
 * first. Nothing else runs between the reading of a row and its replacement.
 */
export async function visitRows(
  [path, ...otherPaths]: readonly [string, ...string[]],
  span: Span,
  signal: AbortSignal,
  visit: (row: Row, block: number, others: Row[]) => Row | void,
): Promise<void> {
  for (let first = span.first; first < span.end; first += tableSliceRows) {
    await pause();
    signal.throwIfAborted();
    const count = Math.min(tableSliceRows, span.end - first);
    const own = readBytes(path, offsetOf(first), count * rowBytes);
    const slices = otherPaths.map((each) => readBytes(each, offsetOf(first), count * rowBytes));
    let hasChanged = false;
    for (let index = 0; index < count; index += 1) {
      const block = first + index;
      const partOf = (slice: Buffer): Buffer => slice.subarray(index * rowBytes, (index + 1) * rowBytes);
      const row = decode(partOf(own), block);
      const others = slices.map((slice) => decode(partOf(slice), block));
      const next = visit(row, block, others) ?? row;
      if (next === row) continue;
      encode(next, block, partOf(own));
      hasChanged = true;
    }
    if (!hasChanged) continue;
    if (readHeader(path)?.isSaved === true) updateHeader(path, { isSaved: false });
    writeBytes(path, offsetOf(first), own);
  }
}

const offsetOf = (block: number): number => headerBytes + block * rowBytes;

/** It includes the block's number, so that a row in the wrong place fails it. */
const checksumOf = (bytes: Buffer, block: number): number => crc32(bytes.subarray(0, at.checksum), block);

function decode(bytes: Buffer, block: number): Row {
  const state = rowStates[bytes.readUInt8(at.state)];
  if (state === undefined || bytes.readUInt32LE(at.checksum) !== checksumOf(bytes, block)) return blankRow;
  return {
    state,
    entry: state === 'written' ? null : readHash(bytes, at.entry),
    endedEntry: state === 'written' ? readHash(bytes, at.entry) : null,
    found: readHash(bytes, at.found),
    hasChanged: bytes.readUInt8(at.hasChanged) === 1,
    readAt: bytes.readUInt32LE(at.readAt),
    writtenAt: bytes.readUInt32LE(at.writtenAt),
  };
}

function encode(row: Row, block: number, bytes: Buffer): void {
  bytes.fill(0);
  bytes.writeUInt8(rowStates.indexOf(row.state), at.state);
  bytes.writeUInt8(Number(row.hasChanged), at.hasChanged);
  writeHash(bytes, at.entry, row.entry ?? row.endedEntry);
  writeHash(bytes, at.found, row.found);
  bytes.writeUInt32LE(row.readAt, at.readAt);
  bytes.writeUInt32LE(row.writtenAt, at.writtenAt);
  bytes.writeUInt32LE(checksumOf(bytes, block), at.checksum);
}

function readHash(bytes: Buffer, offset: number): string | null {
  const special = specialHashes[bytes.readUInt8(offset)];
  return special === undefined ? bytes.toString('hex', offset + 1, offset + 1 + hashBytes) : special;
}

function writeHash(bytes: Buffer, offset: number, hash: string | null): void {
  const kind = specialHashes.indexOf(hash);
  bytes.writeUInt8(kind < 0 ? specialHashes.length : kind, offset);
  if (hash !== null && kind < 0) bytes.write(hash, offset + 1, hashBytes, 'hex');
}

/** What lies beyond the end of the file reads as zeros. */
function readBytes(path: string, offset: number, length: number): Buffer {
  const bytes = Buffer.alloc(length);
  withFile(path, 'r', (file) => readSync(file, bytes, 0, length, offset));
  return bytes;
}

function writeBytes(path: string, offset: number, bytes: Buffer): void {
  const written = withFile(path, 'r+', (file) => writeSync(file, bytes, 0, bytes.length, offset));
  if (written < bytes.length) throw new Error(`there is no room for ${path}`);
}

function withFile(path: string, flags: string, use: (file: number) => number): number {
  const file = openSync(path, flags);
  try {
    return use(file);
  } finally {
    closeSync(file);
  }
}
