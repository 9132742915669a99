// Decides which files of a data directory belong to its peer, and deletes and overwrites only those.
//
// A file is the peer's if the directory holds a peer, data-layout.ts lists its name, and no setting names it.
// So that the first condition can be trusted, a peer moves in only where none of those names is taken.

import {
  closeSync,
  existsSync,
  lstatSync,
  mkdirSync,
  openSync,
  readdirSync,
  readSync,
  rmdirSync,
  rmSync,
  statSync,
} from 'node:fs';
import { basename, dirname, isAbsolute, join, resolve } from 'node:path';
import { assert } from '../../cluster/assert.ts';
import { parts } from './data-layout.ts';
import type { Entry, Layout, Part } from './data-layout.ts';
import { replaceFile } from './replace-file.ts';
import type { ReplaceOptions } from './replace-file.ts';
import { withRoom } from './room.ts';

const allParts = Object.keys(parts) as Part[];

/** Judged by contents, because other programs have a settings.json or an identity.key too. */
export const holdsPeer = (dir: string): boolean => ownedParts(dir).length > 0;

function ownedParts(dir: string): readonly Part[] {
  // An Ed25519 key in libp2p's encoding.
  if (/^CAES[\w+/]{87}=\s*$/.test(startOf(join(dir, 'identity.key')))) return allParts;
  const segment = namesIn(join(dir, 'log')).find((name) => /^\d{12}\.log$/.test(name));
  if (segment !== undefined && startOf(join(dir, 'log', segment), 8) === 'SHOALLOG') return allParts;
  const membership = storedSettings(dir)['membership'];
  // A peer that has left has given up the names of its keys and its log.
  if (membership === 'left') return allParts.filter((part) => part !== 'secrets' && part !== 'identity');
  return ['none', 'member', 'given-up', 'refused'].includes(String(membership)) ? allParts : [];
}

/** The paths that a peer with these settings would use, but that are someone else's. `volumes` may be prepared by hand. */
export function takenPaths(dir: string, settings: object = {}): string[] {
  const owned = ownedParts(dir),
    named = pathsIn(settings);
  const needed = allParts
    .filter((part) => part !== 'volumes' && !owned.includes(part))
    .flatMap((part): Layout => parts[part]);
  return namesIn(dir).flatMap((name) => {
    const path = resolve(dir, name),
      holds = entryFor(needed, path)?.holds;
    // The peer only reads a key file that exists.
    if (holds === undefined || (name === 'disk.key' && named.has(path))) return [];
    if (typeof holds === 'string' || !isDirectory(path)) return [path];
    const isHarmless = (inner: string): boolean =>
      basename(inner) === 'lost+found' || (named.has(inner) && entryFor(holds, inner) === undefined);
    return namesIn(path).every((inner) => isHarmless(join(path, inner))) ? [] : [path];
  });
}

/** Throws unless a peer with these settings can live in `dir` without touching anyone else's files. */
export function refuseForeignFiles(dir: string, settings: object = {}): void {
  const taken = takenPaths(dir, settings),
    isOne = taken.length === 1;
  if (taken.length === 0) return;
  throw new Error(
    `${taken.join(', ')} ${isOne ? 'belongs' : 'belong'} to no peer, and a peer needs ` +
      `${isOne ? 'that name; move it' : 'those names; move them'} away, or choose another --dir`,
  );
}

export interface OwnFileOptions extends ReplaceOptions {
  /** Those of a peer that has stored none yet. */
  readonly settings?: object | undefined;
}

/** Writes one of the peer's files. The first one makes `dir` the peer's, so it is refused if any name is taken. */
export function writeOwnFile(dir: string, file: string, text: string, options: OwnFileOptions = {}): void {
  const { settings = storedSettings(dir), ...how } = options;
  const path = pathOf(dir, file);
  refuseForeignFiles(dir, settings);
  mkdirSync(dirname(path), { recursive: true, mode: 0o700 });
  withRoom(dir, () => replaceFile(path, text, how));
}

export function eraseFile(dir: string, file: string): void {
  if (holdsPeer(dir)) erase(pathOf(dir, file), 'file', new Set());
}

function pathOf(dir: string, file: string): string {
  let holds: Entry['holds'] | undefined = allParts.flatMap((part): Layout => parts[part]),
    path = resolve(dir);
  for (const name of file.split('/')) {
    path = join(path, name);
    holds = typeof holds === 'object' ? entryFor(holds, path)?.holds : undefined;
  }
  assert(holds === 'file', `${file} is missing from the layout of the data directory`);
  return path;
}

/** Erases these parts of the peer in `dir`. Returns the files of others that it found among them, and kept. */
export function eraseParts(dir: string, erased: readonly Part[]): string[] {
  const owned = ownedParts(dir),
    named = pathsIn(storedSettings(dir));
  const layout = erased.filter((part) => owned.includes(part)).flatMap((part): Layout => parts[part]);
  return layout.flatMap((entry) => ownedIn(resolve(dir), [entry]).flatMap((path) => erase(path, entry.holds, named)));
}

/** Erases what `layout` lists in a directory, and the directory if that empties it. Returns what it kept. */
export const eraseFolder = (path: string, layout: Layout): string[] => erase(path, layout, new Set());

/** Erases a file outside the data directory if its text shows that Shoal wrote it. */
export function eraseIf(path: string, isOurs: (text: string) => boolean): void {
  if (isOurs(startOf(path))) rmSync(path, { force: true });
}

/** The paths in a directory that `layout` lists. */
export const ownedIn = (directory: string, layout: Layout): string[] =>
  namesIn(directory)
    .map((name) => join(directory, name))
    .filter((path) => entryFor(layout, path) !== undefined);

/** The paths in a directory that `layout` doesn't list. */
export const foreignIn = (directory: string, layout: Layout): string[] =>
  namesIn(directory)
    .map((name) => join(directory, name))
    .filter((path) => entryFor(layout, path) === undefined);

/** The files of others in the folders that a peer cleans up. */
export function strayPaths(dir: string, settings: object): string[] {
  const layout: Layout = [...parts.secrets, ...parts.pods],
    named = pathsIn(settings);
  return ownedIn(resolve(dir), layout)
    .flatMap((path) => {
      const holds = entryFor(layout, path)?.holds;
      return typeof holds === 'object' ? foreignIn(path, holds) : [];
    })
    .filter((path) => basename(path) !== 'lost+found' && !named.has(path));
}

/** Leaves a mount point, a link, and a directory that holds anything. */
export function removeIfEmpty(path: string): void {
  try {
    rmdirSync(path);
  } catch (error) {
    if (!['ENOENT', 'ENOTEMPTY', 'EEXIST', 'ENOTDIR', 'EBUSY'].includes(codeOf(error))) throw error;
  }
}

function erase(path: string, holds: Entry['holds'], named: ReadonlySet<string>): string[] {
  const stats = lstatSync(path, { throwIfNoEntry: false });
  if (stats === undefined) return [];
  if (typeof holds === 'string') {
    if (named.has(path) || stats.isDirectory() !== (holds === 'tree')) return [path];
    rmSync(path, { recursive: true, force: true, maxRetries: 3 });
    return [];
  }
  if (!isDirectory(path)) return [path];
  const kept = namesIn(path)
    .map((name) => join(path, name))
    .flatMap((inner) => {
      const entry = entryFor(holds, inner);
      return entry === undefined ? [inner] : erase(inner, entry.holds, named);
    });
  removeIfEmpty(path);
  return kept;
}

const entryFor = (layout: Layout, path: string): Entry | undefined =>
  layout.find(({ name }) =>
    typeof name === 'function' ? name(basename(path), dirname(path)) : name.test(basename(path)),
  );

/** The files that settings name, such as a key file or an audit log, and the directories above them. */
function pathsIn(value: unknown, found: Set<string> = new Set()): ReadonlySet<string> {
  if (typeof value === 'object' && value !== null) for (const inner of Object.values(value)) pathsIn(inner, found);
  if (typeof value !== 'string' || !isAbsolute(value)) return found;
  for (let path = resolve(value); !found.has(path); path = dirname(path)) found.add(path);
  return found;
}

function storedSettings(dir: string): Readonly<Record<string, unknown>> {
  const text = startOf(join(dir, 'settings.json'));
  try {
    return { ...(JSON.parse(text) as object) };
  } catch {
    return {};
  }
}

export const isDirectory = (path: string): boolean => existsSync(path) && statSync(path).isDirectory();
const namesIn = (path: string): string[] => (isDirectory(path) ? readdirSync(path).sort() : []);
const codeOf = (error: unknown): string => (error as NodeJS.ErrnoException).code ?? '';

/** Empty unless `path` is a regular file. */
function startOf(path: string, bytesMax: number = 2 ** 20): string {
  const stats = existsSync(path) ? statSync(path) : null;
  if (!stats?.isFile()) return '';
  const file = openSync(path, 'r'),
    bytes = Buffer.alloc(Math.min(bytesMax, stats.size));
  try {
    return bytes.toString('utf8', 0, readSync(file, bytes));
  } finally {
    closeSync(file);
  }
}
