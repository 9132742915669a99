// Lists a tree, with a version for each file. Names are bytes, which the encoding `latin1` keeps as they are.

import { open, rm } from 'node:fs/promises';
import { setTimeout as sleep } from 'node:timers/promises';
import { getHeapStatistics } from 'node:v8';
import { runChecked, script } from '../programs.ts';
import { readStillTree } from './still-tree.ts';

/** Paths begin with `.`, and a directory comes before what it holds. */
export interface Listing {
  /** The regular files of a live tree. For a paused one it stays empty, because filling it would lengthen the pause. */
  readonly files: Set<string>;
  /** Each directory's version. */
  readonly directories: Map<string, string>;
  /** All but regular files and sockets: directories, symbolic links, pipes and devices. */
  readonly skeleton: string[];
}

export interface FileVersion {
  readonly device: string;
  readonly inode: string;
  readonly links: number;
  readonly bytes: number;
  /** The change time, which programs can't set. */
  readonly changedAtNs: bigint;
}

export interface ListedFile extends FileVersion {
  readonly path: string;
  readonly version: string;
  readonly isDirectory?: true;
}

export class TooManyFiles extends Error {}

/** A mirror needs about ten times its listing's size. So each GiB of heap allows for 600,000 files. */
const listingBytesMax = getHeapStatistics().heap_size_limit / 16;
const pollMs = 5;

/**
 * Most of a pause goes into this. Half of find's time is formatting, so the usual file gets a format with fewer fields
 * to fill. The output is appended to a new file, because ext4 writes out a truncated one when it is closed.
 */
const listScript = String.raw`exec find "$1" -type f -links 1 -printf 'f%D %i 1 %s %C@./%P\0' \
  -o -printf '%y%D %i %n %s %C@./%P\0' >>"$2"`;

/** Hard links have the same version. */
type FileVisitor = (path: string, version: string) => void;

/**
 * A tree that `isLive` may change meanwhile, so its listing may lack entries. `file` holds the output of find. `visit`
 * gets each regular file while find still runs.
 */
export async function listTree(
  root: string,
  file: string,
  isLive: boolean,
  signal: AbortSignal,
  visit: FileVisitor,
): Promise<Listing> {
  const command = script(listScript, root, file);
  const find = (): Promise<unknown> =>
    isLive ? runChecked(command, { signal, tolerated: [1] }) : readStillTree(command, signal);
  const listing: Listing = { files: new Set(), directories: new Map(), skeleton: [] };
  let rest = '';
  let bytes = 0;
  for await (const chunk of follow(file, find)) {
    bytes += chunk.length;
    if (bytes > listingBytesMax) throw new TooManyFiles('the volume has too many files');
    const records = (rest + chunk).split('\0');
    rest = records.pop() ?? '';
    for (const record of records) add(listing, record, isLive, visit);
  }
  if (!listing.directories.has('.')) throw new Error(`can't list the files in ${root}`);
  return listing;
}

/** Yields the file's contents while `write` fills it, so that a second core shortens the pause. */
async function* follow(file: string, write: () => Promise<unknown>): AsyncGenerator<string> {
  const handle = await open(file, 'wx+');
  const buffer = Buffer.alloc(2 ** 19);
  const writing = write();
  let hasEnded = false;
  const ended = Promise.allSettled([writing]).then(() => (hasEnded = true));
  try {
    for (;;) {
      const wasComplete = hasEnded;
      const { bytesRead } = await handle.read(buffer);
      if (bytesRead > 0) yield buffer.toString('latin1', 0, bytesRead);
      else if (wasComplete) break;
      else await sleep(pollMs);
    }
    await writing;
  } finally {
    await ended;
    await handle.close();
    await rm(file, { force: true });
  }
}

function add({ files, directories, skeleton }: Listing, record: string, isLive: boolean, visit: FileVisitor): void {
  const type = record[0];
  const pathIndex = record.indexOf('/') - 1;
  const path = pathIndex + 2 === record.length ? '.' : record.slice(pathIndex);
  if (isLive && path !== '.') {
    // A name that is replaced meanwhile may be listed twice, and with two types.
    const hasParent = directories.has(path.slice(0, path.lastIndexOf('/')));
    if (!hasParent || files.has(path) || directories.has(path)) return;
  }
  if (type === 'd') directories.set(path, record.slice(1, pathIndex));
  if (type === 'f') {
    if (isLive) files.add(path);
    visit(path, record.slice(1, pathIndex));
  } else if (type !== 's') skeleton.push(path);
}

export function parseVersion(version: string): FileVersion {
  const [device = '', inode = '', links, bytes, time = ''] = version.split(' ');
  const [seconds = '', fraction = ''] = time.split('.');
  const changedAtNs = BigInt(seconds + fraction.padEnd(9, '0').slice(0, 9));
  return { device, inode, links: Number(links), bytes: Number(bytes), changedAtNs };
}

export const sizeIn = (version: string): string | undefined => version.split(' ')[3];

export const pathIn = (root: string, path: string): Buffer =>
  Buffer.concat([Buffer.from(`${root}/`), Buffer.from(path, 'latin1')]);
