// Lists a tree, with a version for each file. Names are bytes, which the encoding `latin1` keeps as they are.

import { open, rm, writeFile } from 'node:fs/promises';
import { setTimeout as sleep } from 'node:timers/promises';
import { getHeapStatistics } from 'node:v8';
import { runChecked, script } from '../programs.ts';
import { parentOf } from './leaves.ts';
import type { Leaves } from './leaves.ts';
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
const describe = (path: string): string =>
  String.raw`-type f -links 1 -printf 'f%D %i 1 %s %C@${path}\0' -o -printf '%y%D %i %n %s %C@${path}\0'`;
const listScript = `exec find "$1" ${describe('./%P')} >>"$2"`;
const liveScript = `find "$1" ${describe('./%P')} >>"$2" || { [ $? = 1 ] && echo incomplete; }`;
/** Gives a directory without subdirectories the type `L`, and doesn't open it. Btrfs doesn't count subdirectories. */
const branchesScript = String.raw`exec find "$1" -type d -links 2 -prune -printf 'L%D %i 2 %s %C@./%P\0' \
  -o ${describe('./%P')} >>"$2"`;
const pathsScript = `cd "$1"; exec xargs -0r sh -c "exec find \\"\\$@\\" ${describe('%p')}" sh <"$3" >>"$2"`;

/** Hard links have the same version. */
type FileVisitor = (path: string, version: string) => void;

export interface ListingOptions {
  readonly root: string;
  /** Holds the output of find. */
  readonly file: string;
  /** Gets each regular file while find still runs. */
  readonly visit: FileVisitor;
}

const emptyListing = (): Listing => ({ files: new Set(), directories: new Map(), skeleton: [] });

/** The tree may change meanwhile, so its listing may lack entries. If it `isComplete`, find has reported no error. */
export async function listLiveTree(
  { root, file, visit }: ListingOptions,
  signal: AbortSignal,
): Promise<Listing & { readonly isComplete: boolean }> {
  const listing = emptyListing();
  let output = '';
  const find = async (): Promise<string> => (output = await runChecked(script(liveScript, root, file), { signal }));
  await readRecords(file, find, (record) => {
    const path = pathOf(record);
    // A name that is replaced meanwhile may be listed twice, and with two types.
    const isRepeated = listing.files.has(path) || listing.directories.has(path);
    if (path !== '.' && (isRepeated || !listing.directories.has(parentOf(path)))) return;
    if (record[0] === 'f') listing.files.add(path);
    add(listing, record, visit);
  });
  return { ...requireRoot(listing, root), isComplete: output === '' };
}

/** The tree must stand still. Those of `leaves` that still have their version are not opened. */
export async function listStillTree(
  { root, file, visit }: ListingOptions,
  leaves: Leaves,
  signal: AbortSignal,
): Promise<Listing> {
  const listing = emptyListing();
  const namesFile = `${file}.names`;
  const remaining: string[] = [];
  function take(record: string): void {
    if (record[0] !== 'L') return add(listing, record, visit);
    const path = pathOf(record);
    const leaf = leaves.get(path);
    if (leaf?.version === versionOf(record)) {
      listing.directories.set(path, leaf.version);
      listing.skeleton.push(path);
      remaining.push(...leaf.entries);
    } else remaining.push(path === '.' ? './' : path);
  }
  const read = (text: string): Promise<void> =>
    readRecords(file, () => readStillTree(script(text, root, file, namesFile), signal), take);
  await read(leaves.size > 0 ? branchesScript : listScript);
  if (remaining.length > 0) {
    await writeFile(namesFile, `${remaining.join('\0')}\0`, 'latin1');
    await read(pathsScript);
  }
  return requireRoot(listing, root);
}

function requireRoot(listing: Listing, root: string): Listing {
  if (!listing.directories.has('.')) throw new Error(`can't list the files in ${root}`);
  return listing;
}

async function readRecords(file: string, find: () => Promise<unknown>, take: (record: string) => void): Promise<void> {
  let rest = '';
  let bytes = 0;
  for await (const chunk of follow(file, find)) {
    bytes += chunk.length;
    if (bytes > listingBytesMax) throw new TooManyFiles('the volume has too many files');
    const records = (rest + chunk).split('\0');
    rest = records.pop() ?? '';
    for (const record of records) take(record);
  }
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

/** A record is a type's letter, a version and a path. */
const pathIndexOf = (record: string): number => record.indexOf('/') - 1;
const versionOf = (record: string): string => record.slice(1, pathIndexOf(record));

function pathOf(record: string): string {
  const path = record.slice(pathIndexOf(record));
  return path === './' ? '.' : path;
}

function add({ directories, skeleton }: Listing, record: string, visit: FileVisitor): void {
  const type = record[0];
  const path = pathOf(record);
  if (type === 'd') directories.set(path, versionOf(record));
  if (type === 'f') visit(path, versionOf(record));
  else if (type !== 's') skeleton.push(path);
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
