// A disk that really loses its cache in a power cut: ext4 on a loop device, on QEMU's FUSE export, on an NBD server
// in this process. Killing a process can't show a missing flush, because the kernel keeps what it wrote. Its sectors
// can also become unreadable.
//
// This process answers the disk's requests, so it must never wait for the disk synchronously.

import { execFile, spawn } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import { once } from 'node:events';
import { closeSync, ftruncateSync, openSync, readFileSync, writeFileSync, writeSync } from 'node:fs';
import { open } from 'node:fs/promises';
import { createServer } from 'node:net';
import { promisify } from 'node:util';
import { mountImageScript } from '../../runtime/storage/loop-mount.ts';
import { until } from '../until.ts';

const run = promisify(execFile);
const blockBytes = 4_096;
const headerBytes = 28;
const commands = { read: 0, write: 1, flush: 3 };

/** Mounts it at `point`. Its other files start with `path`. */
export async function mountVolatileDisk(
  path: string,
  point: string,
  sizeBytes: number,
  flushMs: number,
  sectorBytes = 512,
) {
  const cached = new Map<number, Buffer>();
  const durable = new Map<number, Buffer>();
  const unreadable = new Set<number>();

  /** QEMU's FUSE export sends one request at a time. A reply of null is an I/O error. */
  function perform(
    command: number,
    offset: number,
    length: number,
    payload: Buffer,
    reply: (data?: Buffer | null) => void,
  ) {
    if (command === commands.flush) {
      return void setTimeout(() => {
        for (const [block, data] of cached) durable.set(block, data);
        cached.clear();
        reply();
      }, flushMs);
    }
    const skip = offset % blockBytes;
    const first = (offset - skip) / blockBytes;
    const blocks = Array.from({ length: Math.ceil((skip + length) / blockBytes) }, (_, at) => first + at);
    const data = Buffer.concat(blocks.map((at) => cached.get(at) ?? durable.get(at) ?? Buffer.alloc(blockBytes)));
    if (command === commands.read)
      return reply(blocks.some((block) => unreadable.has(block)) ? null : data.subarray(skip, skip + length));
    for (const block of blocks) unreadable.delete(block);
    payload.copy(data, skip);
    blocks.forEach((block, at) => cached.set(block, data.subarray(at * blockBytes, (at + 1) * blockBytes)));
    reply();
  }

  const server = createServer((socket) => {
    // The old handshake: two magic numbers, the size, and flags that offer flushes.
    const greeting = `4e42444d414749430000420281861253${sizeBytes.toString(16).padStart(16, '0')}00000005`;
    socket.write(Buffer.from(greeting.padEnd(2 * 152, '0'), 'hex'));
    let received = Buffer.alloc(0);
    socket
      .on('error', () => undefined)
      .on('data', (chunk: Buffer) => {
        received = Buffer.concat([received, chunk]);
        while (received.length >= headerBytes) {
          const command = received.readUInt16BE(6);
          const length = received.readUInt32BE(24);
          const end = headerBytes + (command === commands.write ? length : 0);
          if (received.length < end) return;
          const success = [Buffer.from('6744669800000000', 'hex'), received.subarray(8, 16)];
          const failure = [Buffer.from('6744669800000005', 'hex'), received.subarray(8, 16)];
          const partsOf = (data?: Buffer): Buffer[] => (data ? [...success, data] : success);
          perform(command, Number(received.readBigUInt64BE(16)), length, received.subarray(headerBytes, end), (data) =>
            socket.write(Buffer.concat(data === null ? failure : partsOf(data))),
          );
          received = received.subarray(end);
        }
      });
  });
  await once(server.listen(`${path}.sock`), 'listening');
  writeFileSync(path, '');
  const daemon = spawn('setpriv', [
    '--pdeathsig',
    'KILL',
    'qemu-storage-daemon',
    '--blockdev',
    `nbd,node-name=disk,server.type=unix,server.path=${path}.sock`,
    '--export',
    `fuse,id=disk,node-name=disk,mountpoint=${path},writable=on,allow-other=off`,
  ]);
  await until('the disk', () => readFileSync('/proc/self/mounts', 'utf8').includes(` ${path} `), 60_000);
  await run('mkfs.ext4', ['-qF', '-b', '4096', '-E', 'nodiscard,lazy_itable_init=1,lazy_journal_init=1', path]);
  // The journal's periodic commits would flush the cache, and hide a missing flush.
  const mount = mountImageScript(`--sector-size ${sectorBytes} "$0"`, '"$1"', 'commit=3600,noinit_itable');
  await run('sh', ['-ec', mount, path, point]);

  return {
    /** Notes what a power cut would leave now. Returns the function that saves this as an image. */
    cut(survives: () => boolean) {
      const left = [...durable, ...[...cached].filter(survives)];
      return (image: string): void => {
        const file = openSync(image, 'w');
        ftruncateSync(file, sizeBytes);
        for (const [block, data] of left) writeSync(file, data, 0, blockBytes, block * blockBytes);
        closeSync(file);
      };
    },
    /** Destroys the 4 KiB at this offset of a file. Reads of them fail until they are written. */
    async spoil(file: string, offset: number): Promise<void> {
      const marker = randomBytes(blockBytes);
      const handle = await open(file, 'r+');
      await handle.write(marker, 0, blockBytes, offset);
      await handle.sync().finally(() => handle.close());
      for (const [block] of [...durable].filter(([, data]) => data.equals(marker))) unreadable.add(block);
      for (const each of [file, path]) await run('dd', [`if=${each}`, 'iflag=nocache', 'count=0']);
    },
    async close(): Promise<void> {
      await run('umount', ['--lazy', point, path]).finally(() => daemon.kill('SIGKILL'));
      server.close();
    },
  };
}
