// Opens what `shoal image push` was given: an archive, standard input, or an image in the user's Docker.

import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { existsSync, statSync } from 'node:fs';
import { open } from 'node:fs/promises';
import type { FileHandle } from 'node:fs/promises';
import { homedir, tmpdir } from 'node:os';
import { buffer, text } from 'node:stream/consumers';
import { parseImageName } from '../../../cluster/objects/records/images/image-name.ts';
import { dockerClient } from '../../host/libraries.ts';
import { readArchive } from '../../engines/images/store/read-archive.ts';
import type { Archive } from '../../engines/images/store/read-archive.ts';
import { compressionOf, decompressed } from '../../engines/images/store/streams.ts';
import type { Chunks } from '../../engines/images/store/streams.ts';
import { indexTar, openScratch, readRange } from '../../engines/images/store/tar-file.ts';
import { messageOf } from '../../engines/shared/errors.ts';
import { isDiskFull } from '../../host/room.ts';

export interface Source extends Archive {
  close(): Promise<void>;
}

/** A program that was built in the current directory often has its image's name, so a file's name alone decides nothing. */
export async function isArchive(argument: string): Promise<boolean> {
  if (argument === '-' || /^(\.{0,2}\/|~)|\.(tar|tgz|gz|zst|xz|bz2)$/.test(argument)) return true;
  if (statSync(argument, { throwIfNoEntry: false })?.isFile() !== true) return false;
  if (parseImageName(argument) === null) return true;
  const file = await open(argument),
    head = await buffer(readRange(file, 0, 512)).finally(() => file.close());
  return compressionOf(head) !== 'none' || head.toString('latin1', 257, 262) === 'ustar';
}

/** `onRead` is told how many bytes have been copied to a temporary file. */
export async function openArchive(path: string, onRead: (bytes: number) => void): Promise<Source> {
  const shown = path === '-' ? 'standard input' : path;
  if (path === '-' && process.stdin.isTTY) throw new Error('standard input is a terminal; pipe an archive into it');
  const stats = path === '-' ? null : statSync(path, { throwIfNoEntry: false });
  if (stats === undefined) throw new Error(`${path} does not exist`);
  if (stats?.isDirectory())
    throw new Error(`${path} is a directory; to push an OCI layout, run \`tar -cC ${path} . | shoal image push -\``);
  const file = path === '-' ? null : await open(path);
  try {
    if (file !== null && stats?.isFile() && isPlain(await buffer(readRange(file, 0, 6)))) return await indexed(file);
    return await indexed(await spool(await unpacked(file?.createReadStream() ?? process.stdin), onRead));
  } catch (error) {
    await file?.close();
    throw new Error(`can't read the archive ${shown}: ${explain(error)}`);
  }
}

/** `sizes` are those of layers that needn't be unpacked to be measured. */
export async function openFromDocker(
  images: readonly string[],
  onRead: (bytes: number) => void,
  sizes?: ReadonlyMap<string, number>,
): Promise<Source> {
  try {
    return await indexed(await spool(dockerSave(images), onRead), sizes);
  } catch (error) {
    throw new Error(`can't get ${images.join(', ')} from Docker: ${explain(error)}`);
  }
}

async function indexed(file: FileHandle, sizes?: ReadonlyMap<string, number>): Promise<Source> {
  try {
    return { ...(await readArchive(await indexTar(file), sizes)), close: () => file.close() };
  } catch (error) {
    await file.close();
    throw error;
  }
}

/** /tmp is often in memory. */
export const scratchDirectory = (): string =>
  !process.env['TMPDIR'] && existsSync('/var/tmp') ? '/var/tmp' : tmpdir();

async function spool(data: Chunks, onRead: (bytes: number) => void): Promise<FileHandle> {
  const file = await openScratch(scratchDirectory());
  let bytes = 0;
  try {
    for await (const chunk of data) {
      await file.writeFile(chunk);
      onRead((bytes += chunk.length));
    }
    return file;
  } catch (error) {
    await file.close();
    throw error;
  }
}

const foreignFormats = { xz: 'fd377a585a00', bzip2: '425a68', zip: '504b0304' };
const foreignFormatOf = (head: Buffer): string | undefined =>
  Object.entries(foreignFormats).find(([, magic]) => head.toString('hex', 0, 6).startsWith(magic))?.[0];
/** Windows PowerShell turns what is redirected with > into UTF-16. */
const isUtf16 = (head: Buffer): boolean => head.toString('hex', 0, 2) === 'fffe';
const isPlain = (head: Buffer): boolean =>
  head.length > 0 && compressionOf(head) === 'none' && foreignFormatOf(head) === undefined && !isUtf16(head);

/** Decompresses an archive, whatever its name says. */
export async function unpacked(stream: Chunks): Promise<Chunks> {
  const rest = stream[Symbol.asyncIterator]();
  let head = Buffer.alloc(0);
  while (head.length < 6) {
    const next = await rest.next();
    if (next.done === true) break;
    head = Buffer.concat([head, next.value]);
  }
  const foreign = foreignFormatOf(head);
  if (head.length === 0) throw new Error('it is empty');
  if (foreign !== undefined) throw new Error(`it is compressed with ${foreign}; unpack it first, or use gzip or zstd`);
  if (isUtf16(head)) throw new Error('it was saved as UTF-16 text; use `docker save -o FILE` instead of `>`');
  async function* whole(): AsyncGenerator<Buffer> {
    yield head;
    yield* { [Symbol.asyncIterator]: () => rest };
  }
  return decompressed(whole(), compressionOf(head));
}

/**
 * Exports the images with the `docker` CLI, which knows the user's contexts, including SSH ones. If the CLI is missing,
 * exports only the first image, through the local socket.
 */
async function* dockerSave(images: readonly string[]): AsyncGenerator<Buffer> {
  const child = spawn('docker', ['image', 'save', '--', ...images], { stdio: ['ignore', 'pipe', 'pipe'] });
  if (
    !(await once(child, 'spawn').then(
      () => true,
      () => false,
    ))
  )
    return yield* saveThroughSocket(images[0] ?? '');
  const complaint = text(child.stderr),
    exited = once(child, 'close');
  try {
    yield* child.stdout;
    const [code] = await exited;
    if (code !== 0)
      throw new Error((await complaint).trim().replace(/^Error response from daemon: /, '') || 'docker save failed');
  } finally {
    child.kill();
  }
}

async function* saveThroughSocket(image: string): AsyncGenerator<Buffer> {
  const { findEngine, otherSockets } = await import('../../engines/docker/discovery.ts');
  const found = await findEngine([
    undefined,
    ...(process.env['DOCKER_HOST'] ? [] : otherSockets(process.env, homedir())),
  ]);
  if ('problem' in found) throw new Error(`${found.problem}; start Docker, or push an archive`);
  yield* (await dockerClient(found.socket === undefined ? {} : { socketPath: found.socket })
    .getImage(image)
    .get()) as Chunks;
}

function explain(error: unknown): string {
  const message = messageOf(error);
  if (isDiskFull(error)) return `${scratchDirectory()} has no room for a temporary copy; set TMPDIR to a larger disk`;
  if (/unexpected end of/i.test(message)) return 'it is incomplete, or not a tar archive';
  if (/invalid tar header/i.test(message)) return 'it is damaged, or not a tar archive';
  return /no such image|reference does not exist/i.test(message)
    ? 'it has no such image; see `docker images`'
    : message;
}
