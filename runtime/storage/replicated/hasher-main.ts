// Prints the hash of each block of a copy whose number is on its standard input. It is a process of its own, so that a
// disk that hangs holds no thread of the peer.

import { createHash } from 'node:crypto';
import { constants } from 'node:fs';
import { open } from 'node:fs/promises';
import { text } from 'node:stream/consumers';
import { setTimeout as sleep } from 'node:timers/promises';

export interface HasherOptions {
  readonly file: string;
  readonly isDirect: boolean;
  readonly sizeBytes: number;
  readonly blockBytes: number;
  /** Null for no limit. */
  readonly bytesPerSecond: number | null;
}

/** The compiler knows it only together with the browser's globals. */
declare const WebAssembly: { Memory: new (pages: { initial: number }) => { buffer: ArrayBuffer } };

const { file, isDirect, sizeBytes, blockBytes, bytesPerSecond } = JSON.parse(process.argv[2] ?? '') as HasherOptions;
const wasmPageBytes = 65_536;

async function hashBlocks(blocks: readonly number[]): Promise<void> {
  const handle = await open(file, constants.O_RDONLY | (isDirect ? constants.O_DIRECT : 0));
  // Direct I/O needs aligned memory, which only WebAssembly offers. One half is read while the other is hashed.
  const { buffer } = new WebAssembly.Memory({ initial: (2 * blockBytes) / wasmPageBytes });
  async function read(index: number): Promise<Uint8Array | null> {
    const block = blocks[index];
    if (block === undefined) return null;
    const start = block * blockBytes;
    const bytes = new Uint8Array(buffer, (index % 2) * blockBytes, Math.min(blockBytes, sizeBytes - start));
    const { bytesRead } = await handle.read(bytes, 0, bytes.length, start);
    if (bytesRead < bytes.length) throw new Error('the copy is shorter than the volume');
    return bytes;
  }
  for (let index = 0, bytes = await read(0); bytes !== null; index += 1) {
    const next = read(index + 1);
    process.stdout.write(`${createHash('blake2b512').update(bytes).digest('hex')}\n`);
    [bytes] = await Promise.all([next, bytesPerSecond !== null && sleep((1_000 * blockBytes) / bytesPerSecond)]);
  }
}

await hashBlocks(JSON.parse(await text(process.stdin)) as number[]).catch(({ message }: Error) => {
  console.error(message);
  process.exitCode = 1;
});
