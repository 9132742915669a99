// Describes this node's copy without its data: by the ranges that changed since a mark, or by hashes of its blocks.

import { createHash } from 'node:crypto';
import { availableParallelism } from 'node:os';
import { extname, join } from 'node:path';
import { replicatedLimits } from '../../../cluster/limits/replicated-volumes.ts';
import { volumeEngineLimits } from '../../../cluster/limits/volume-engine.ts';
import { unreadableHash, zerosHash } from '../../../cluster/objects/records/volumes/hash-table.ts';
import type { Hashes } from '../../../cluster/objects/records/volumes/volume-votes.ts';
import { EngineError } from './failure.ts';
import type { HasherOptions } from './hasher-main.ts';
import { linesOf } from './lines.ts';
import { imageArguments } from './nbd.ts';
import type { VolumePaths } from './paths.ts';
import { blockRange, blocksOf, bytesIn, merged, touchesAny } from './ranges.ts';
import type { Range } from './ranges.ts';
import { changedBytes, exportMark, requireStore } from './store.ts';
import type { Store } from './store.ts';
import type { Work } from './transfer-list.ts';
import { messageOf } from '../../../cluster/error-message.ts';

interface Extent extends Range {
  readonly data: boolean;
  readonly zero: boolean;
}

const { hashBlockBytes, voteBlockBytes, unreadablePartsMax, hashersMax, hashThreadsMax, blocksPerThreadMin } =
  volumeEngineLimits;
const hasher = join(import.meta.dirname, `hasher-main${extname(import.meta.filename)}`);
const hashDigits = 32;

export async function changedRanges(paths: VolumePaths, mark: string, { signal }: Work): Promise<Range[]> {
  const { sizeBytes, socket } = requireStore(paths);
  if ((await changedBytes(paths)).get(mark) === 0) return [];
  const route = socket !== undefined && { server: { type: 'unix', path: socket }, 'tls-creds': undefined };
  const { remote, bitmap } = await exportMark(paths, mark);
  const image = imageArguments(remote, { ...route, 'x-dirty-bitmap': `qemu:dirty-bitmap:${bitmap}` });
  // The bitmap takes the place of the allocation map, and shows its set bits as holes.
  return mapImage(image, sizeBytes, ({ data }) => !data, signal);
}

export interface HashOptions {
  /** By default there is no limit. */
  readonly bytesPerSecond?: number | undefined;
  /** By default, all. */
  readonly blocks?: Iterable<number> | undefined;
  /** Otherwise one unreadable part is a failure. */
  readonly listsUnreadable?: boolean | undefined;
  /** For a few blocks that writes may be waiting for, and for a caller that has a queue of its own. */
  readonly skipsQueue?: boolean;
  /** Gets the hash of each block that was ever written, in place of the result's `hashes`. */
  readonly onHash?: (block: number, hash: string) => Promise<void> | void;
}

export interface Hashed {
  readonly hashes: Hashes;
  readonly unreadable: readonly Range[];
}

/** Reads only what was ever written, so an empty copy takes no time. */
export async function hashCopy(paths: VolumePaths, work: Work, options: HashOptions): Promise<Hashed> {
  const store = requireStore(paths);
  const takesTurn = options.skipsQueue !== true;
  if (takesTurn) await takeTurn();
  try {
    const blocks = await allocatedBlocks(store, options.blocks, work.signal);
    return blocks.length === 0 ? { hashes: {}, unreadable: [] } : await runHasher(store, blocks, work, options);
  } catch (error) {
    throw new EngineError('source', `can't read ${store.file}: ${messageOf(error)}`);
  } finally {
    if (takesTurn) endTurn();
  }
}

/** The blocks of `among`, or of all, that were ever written. Sorted. */
export async function allocatedBlocks(
  store: Store,
  among: HashOptions['blocks'],
  signal: AbortSignal,
): Promise<number[]> {
  const wanted = among && [...among].sort((a, b) => a - b);
  if (wanted?.length === 0) return [];
  const start = (wanted?.[0] ?? 0) * hashBlockBytes;
  const length = Math.min(store.sizeBytes, ((wanted?.at(-1) ?? Infinity) + 1) * hashBlockBytes) - start;
  const image = [`--start-offset=${start}`, `--max-length=${length}`, `json:${JSON.stringify(readOnlyFile(store))}`];
  const allocated = await mapImage(image, length, ({ zero }) => !zero, signal);
  return wanted?.filter(touchesAny(allocated, hashBlockBytes)) ?? [...blocksOf(allocated, hashBlockBytes)];
}

async function runHasher(
  { file, isDirect, sizeBytes }: Store,
  blocks: readonly number[],
  work: Work,
  { bytesPerSecond, listsUnreadable, onHash }: HashOptions,
): Promise<Hashed> {
  const options: HasherOptions = {
    file,
    isDirect,
    sizeBytes,
    blockBytes: hashBlockBytes,
    partBytes: voteBlockBytes,
    threads: bytesPerSecond === undefined ? threadsFor(blocks.length) : 1,
    bytesPerSecond: bytesPerSecond ?? null,
  };
  const command = [process.execPath, '--no-warnings', hasher, JSON.stringify(options)];
  const hashes: Record<number, string> = {};
  const parts: Range[] = [];
  let done = 0;
  for await (const line of linesOf(command, work.signal, JSON.stringify(blocks))) {
    const [word = '', number] = line.split(' ');
    if (word === 'part') {
      if (listsUnreadable !== true) throw new Error(`the disk fails to read it at byte ${number}`);
      parts.push({ start: Number(number), length: voteBlockBytes });
      assertRepairable(parts);
      continue;
    }
    const block = Number(number);
    const hash = word === 'none' ? unreadableHash : word.slice(0, hashDigits);
    const isZeros = hash === hashOfZeros(blockRange(block, hashBlockBytes, sizeBytes).length);
    if (onHash !== undefined) await onHash(block, isZeros ? zerosHash : hash);
    else if (!isZeros) hashes[block] = hash;
    done += 1;
    work.advance(done * hashBlockBytes, blocks.length * hashBlockBytes);
  }
  if (done !== blocks.length) throw new Error(`only ${done} of ${blocks.length} blocks were hashed`);
  return { hashes, unreadable: merged(parts, 0) };
}

/** A disk that fails this much of a copy is dying, and is not worth a repair. */
export function assertRepairable(unreadable: readonly Range[]): void {
  const hasTooManyParts = bytesIn(unreadable) >= unreadablePartsMax * voteBlockBytes;
  if (hasTooManyParts || blocksOf(unreadable, hashBlockBytes).size > replicatedLimits.repairBlocksMax)
    throw new EngineError('source', 'its disk has too many unreadable sectors to repair');
}

/** One core hashes more slowly than an SSD reads. */
const threadsFor = (blocks: number): number =>
  Math.min(hashThreadsMax, availableParallelism(), Math.ceil(blocks / blocksPerThreadMin));

/** The first `hashersMax` run, and the rest wait. Each transfer takes one turn. */
const turns: (() => void)[] = [];

function takeTurn(): Promise<void> {
  return new Promise((resolve) => {
    if (turns.push(resolve) <= hashersMax) resolve();
  });
}

function endTurn(): void {
  turns.shift();
  turns[hashersMax - 1]?.();
}

/** The options with which another QEMU program reads the copy beside its store. */
export const readOnlyFile = ({ file, isDirect }: Store): object => ({
  driver: 'raw',
  file: { driver: 'file', filename: file, locking: 'off', cache: { direct: isDirect } },
});

/** One program walks the whole image, in steps as large as its extents, and prints one extent on each line. */
async function mapImage(
  image: string[],
  sizeBytes: number,
  isWanted: (extent: Extent) => boolean,
  signal: AbortSignal,
): Promise<Range[]> {
  const found: Range[] = [];
  let mappedBytes = 0;
  for await (const line of linesOf(['qemu-img', 'map', '--output=json', ...image], signal)) {
    const extent = JSON.parse(/\{.*\}/.exec(line)?.[0] ?? '{"length": 0}') as Extent;
    mappedBytes += extent.length;
    if (extent.length > 0 && isWanted(extent)) found.push({ start: extent.start, length: extent.length });
  }
  if (mappedBytes !== sizeBytes)
    throw new EngineError('source', `the copy has ${mappedBytes} of its ${sizeBytes} bytes`);
  return merged(found, 0);
}

/** As a table has it. */
export function hashOfBlock(contents: Buffer): string {
  const hash = digestOf(contents);
  return hash === hashOfZeros(contents.length) ? zerosHash : hash;
}

const digestOf = (bytes: Buffer): string => createHash('blake2b512').update(bytes).digest('hex').slice(0, hashDigits);

let zeros = { length: -1, hash: '' };

function hashOfZeros(length: number): string {
  if (zeros.length !== length) zeros = { length, hash: digestOf(Buffer.alloc(length)) };
  return zeros.hash;
}
