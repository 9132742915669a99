// Describes this node's copy without its data: by the ranges that changed since a mark, or by hashes of its blocks.

import { createHash } from 'node:crypto';
import { volumeEngineLimits } from '../../../cluster/limits/volume-engine.ts';
import { EngineError } from './failure.ts';
import { imageArguments } from './nbd.ts';
import type { VolumePaths } from './paths.ts';
import { blockRange, blocksOf, bytesIn, cut, merged } from './ranges.ts';
import type { Range } from './ranges.ts';
import { exportMark, requireStore } from './store.ts';
import type { Store } from './store.ts';
import { tool } from './tools.ts';

/** By the number of a block. Blocks of zeros are left out. */
export type Hashes = Readonly<Record<number, string>>;

interface Extent extends Range {
  readonly data: boolean;
  readonly zero: boolean;
}

const { gapBytes, hashBlockBytes, hashBatchBlocks, sliceBytes } = volumeEngineLimits;

export async function changedRanges(paths: VolumePaths, mark: string, signal: AbortSignal): Promise<Range[]> {
  const { sizeBytes } = requireStore(paths);
  const image = imageArguments(await exportMark(paths, mark), { 'x-dirty-bitmap': `qemu:dirty-bitmap:${mark}` });
  // The bitmap takes the place of the allocation map, and shows its set bits as holes.
  return mapImage(image, sizeBytes, ({ data }) => !data, signal);
}

/** Reads only what was ever written, so an empty copy takes no time. */
export async function hashCopy(paths: VolumePaths, signal: AbortSignal): Promise<Hashes> {
  const store = requireStore(paths),
    hashes: Record<number, string> = {};
  const written = await mapImage(
    [`json:${JSON.stringify(readOnlyFile(store))}`],
    store.sizeBytes,
    ({ zero }) => !zero,
    signal,
  );
  const blocks = [...blocksOf(written, hashBlockBytes)];
  for (let next = 0; next < blocks.length; next += hashBatchBlocks) {
    signal.throwIfAborted();
    const batch = blocks.slice(next, next + hashBatchBlocks),
      lines = await hashBlocks(store, batch);
    for (const [index, block] of batch.entries()) {
      const hash = lines[index] ?? '';
      if (hash !== hashOfZeros(blockRange(block, hashBlockBytes, store.sizeBytes).length)) hashes[block] = hash;
    }
  }
  return hashes;
}

/** The options with which another QEMU program reads the copy beside its store. */
export const readOnlyFile = ({ file, isDirect }: Store): object => ({
  driver: 'raw',
  file: { driver: 'file', filename: file, locking: 'off', cache: { direct: isDirect } },
});

async function mapImage(
  image: string[],
  sizeBytes: number,
  isWanted: (extent: Extent) => boolean,
  signal: AbortSignal,
): Promise<Range[]> {
  const found: Range[][] = [];
  for (const { start, length } of cut({ start: 0, length: sizeBytes }, sliceBytes)) {
    signal.throwIfAborted();
    const text = await tool(
      'qemu-img',
      'map',
      '--output=json',
      `--start-offset=${start}`,
      `--max-length=${length}`,
      ...image,
    );
    const extents = JSON.parse(text) as Extent[];
    if (bytesIn(extents) !== length) throw new EngineError('source', 'the copy is shorter than the volume');
    found.push(merged(extents.filter(isWanted), gapBytes));
  }
  return found.flat();
}

const hashDigits = 32;

/** The shell has no pipefail, so a failed read prints a line of its own. */
const hashScript =
  'file=$0 size=$1 flags=$2; shift 2; exec 3>&1; for block; do ' +
  '{ dd if="$file" bs="$size" skip="$block" count=1 iflag="$flags" status=none 2>&3 || echo failed >&3; } | b2sum; done';

async function hashBlocks({ file, isDirect }: Store, blocks: readonly number[]): Promise<string[]> {
  const flags = isDirect ? 'fullblock,direct' : 'fullblock';
  const lines = (await tool('sh', '-c', hashScript, file, String(hashBlockBytes), flags, ...blocks.map(String))).split(
    '\n',
  );
  const problem = lines.find((line) => !/^[0-9a-f]{128} /.test(line));
  if (problem !== undefined || lines.length !== blocks.length)
    throw new EngineError('source', `can't read ${file}: ${problem}`);
  return lines.map((line) => line.slice(0, hashDigits));
}

let zeros = { length: -1, hash: '' };

function hashOfZeros(length: number): string {
  if (zeros.length !== length)
    zeros = { length, hash: createHash('blake2b512').update(Buffer.alloc(length)).digest('hex').slice(0, hashDigits) };
  return zeros.hash;
}
