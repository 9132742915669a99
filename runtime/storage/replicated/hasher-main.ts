// Prints the hash and the number of each block of a copy that its standard input lists, in any order. It is a process of
// its own, so that a disk that hangs holds no thread of the peer. A block that can't be read gets no hash. Before its line
// come the offsets of its unreadable parts:
//
//     part 8392704
//     none 2

import { createHash } from 'node:crypto';
import { constants } from 'node:fs';
import { open } from 'node:fs/promises';
import { text } from 'node:stream/consumers';
import { setTimeout as sleep } from 'node:timers/promises';
import { isMainThread, Worker, workerData } from 'node:worker_threads';

export interface HasherOptions {
  readonly file: string;
  readonly isDirect: boolean;
  readonly sizeBytes: number;
  readonly blockBytes: number;
  /** A block that fails is read again in parts of this size. */
  readonly partBytes: number;
  readonly threads: number;
  /** For each thread. Null for no limit. */
  readonly bytesPerSecond: number | null;
}

/** The compiler knows it only together with the browser's globals. */
declare const WebAssembly: { Memory: new (pages: { initial: number }) => { buffer: ArrayBuffer } };

/** What the threads share. Each takes the next block in turn, so together they read the file in order. */
interface Queue {
  readonly options: HasherOptions;
  readonly blocks: readonly number[];
  readonly taken: Int32Array;
}

const wasmPageBytes = 65_536;
const partsPerStep = 32;

async function hashBlocks({ options, blocks, taken }: Queue): Promise<void> {
  const { file, isDirect, sizeBytes, blockBytes, partBytes, bytesPerSecond } = options;
  const handle = await open(file, constants.O_RDONLY | (isDirect ? constants.O_DIRECT : 0));
  // Direct I/O needs aligned memory, which only WebAssembly offers. One half is read while the other is hashed.
  const { buffer } = new WebAssembly.Memory({ initial: (2 * blockBytes) / wasmPageBytes });
  if ((await handle.stat()).size < sizeBytes) throw new Error('the copy is shorter than the volume');
  /** File systems report a bad sector as EIO, ENODATA or EBADMSG, or by reading only what comes before it. */
  const canRead = (bytes: Uint8Array, start: number): Promise<boolean> =>
    handle.read(bytes, 0, bytes.length, start).then(
      ({ bytesRead }) => bytesRead === bytes.length,
      () => false,
    );
  /** Narrows a failure down in few steps, because a disk may take seconds for each read that fails. */
  async function readOrReport(bytes: Uint8Array, start: number): Promise<boolean> {
    if (await canRead(bytes, start)) return true;
    if (bytes.length <= partBytes) {
      process.stdout.write(`part ${start}\n`);
      return false;
    }
    const stepBytes = bytes.length > partsPerStep * partBytes ? partsPerStep * partBytes : partBytes;
    let isWhole = true;
    for (let offset = 0; offset < bytes.length; offset += stepBytes)
      if (!(await readOrReport(bytes.subarray(offset, offset + stepBytes), start + offset))) isWhole = false;
    return isWhole;
  }
  async function readNext(half: number): Promise<{ block: number; bytes: Uint8Array | null } | null> {
    const block = blocks[Atomics.add(taken, 0, 1)];
    if (block === undefined) return null;
    const start = block * blockBytes;
    const bytes = new Uint8Array(buffer, half * blockBytes, Math.min(blockBytes, sizeBytes - start));
    return { block, bytes: (await readOrReport(bytes, start)) ? bytes : null };
  }
  let current = await readNext(0);
  for (let half = 1; current !== null; half = 1 - half) {
    const next = readNext(half);
    const hash = current.bytes === null ? 'none' : createHash('blake2b512').update(current.bytes).digest('hex');
    process.stdout.write(`${hash} ${current.block}\n`);
    [current] = await Promise.all([next, bytesPerSecond !== null && sleep((1_000 * blockBytes) / bytesPerSecond)]);
  }
  await handle.close();
}

function fail({ message }: Error): void {
  console.error(message);
  process.exit(1);
}

if (isMainThread) {
  const queue: Queue = {
    options: JSON.parse(process.argv[2] ?? '') as HasherOptions,
    blocks: JSON.parse(await text(process.stdin)) as number[],
    taken: new Int32Array(new SharedArrayBuffer(4)),
  };
  for (let started = 1; started < queue.options.threads; started += 1)
    new Worker(import.meta.filename, { workerData: queue }).on('error', fail);
  await hashBlocks(queue).catch(fail);
} else {
  await hashBlocks(workerData as Queue);
}
