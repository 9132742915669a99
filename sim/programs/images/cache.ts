// Keeps unpacked images in the user's cache folder. When that outgrows its limit, the images that were used longest ago
// go first, except those of commands that still run. A rebuilt image takes the place of its last build, and keeps the
// layers that the two share.

import { hash } from 'node:crypto';
import {
  existsSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  renameSync,
  rmSync,
  statSync,
  writeFileSync,
} from 'node:fs';
import { homedir, hostname } from 'node:os';
import { basename, join, resolve } from 'node:path';
import { isMainThread } from 'node:worker_threads';
import { programLimits } from '../limits.ts';
import type { LinuxImage } from './image.ts';
import { RootFolder } from './root-folder.ts';
import type { History } from './root-folder.ts';

/** Called first, with the digests of the image's layers. Returns how many of the first ones the root then has. */
export type Reuse = (digests: readonly string[]) => number;
export type Unpack = (root: RootFolder, reuse: Reuse) => Promise<Pick<LinuxImage, 'digest' | 'settings' | 'config'>>;

type Description = Omit<LinuxImage, 'root'> & {
  readonly bytes: number;
  readonly name?: string;
  readonly layers?: readonly string[];
};

/** Raise it when unpacking or the description changes. */
const formatVersion = 1;
const historyFile = 'history.json';
const entryName = /^[\da-f]{32}$/;
const draftName = /^draft-/;
/** No image takes this long to unpack. */
const draftAgeMsMax = 3_600_000;
/** A process id, and its `pidSpace`. Older releases write and read only marks without that. */
const markName = /^\d+(-[\da-f]{8})?$/;
/** How long a killed command in another container seems to go on using an image. A laptop may sleep for a night. */
const foreignMarkAgeMsMax = 24 * 3_600_000;
const markRenewalMs = 600_000;
const silenceMsMax = 5_000;

const usedEntries = new Set<string>();

/** `key` must change whenever the image does. */
export async function cachedImage(name: string, key: readonly unknown[], unpack: Unpack): Promise<LinuxImage> {
  const entry = join(cacheFolder(), hash('sha256', JSON.stringify([formatVersion, key])).slice(0, 32));
  const known = descriptionOf(entry);
  const description = known ?? (await add(name, entry, unpack));
  markInUse(entry);
  keepUntilExit(entry);
  removeAbandonedDrafts();
  if (known === undefined) evict();
  const { name: _name, layers: _layers, ...image } = description;
  return { ...image, root: join(entry, 'root') };
}

export function cacheFolder(): string {
  return resolve(process.env['XDG_CACHE_HOME'] || join(homedir(), '.cache'), 'shoal', 'images');
}

function cacheBytesMax(): number {
  const given = Number(process.env['SHOAL_SIM_CACHE_MIB']);
  return given > 0 ? given * 2 ** 20 : programLimits.imageCacheBytes;
}

function newDraft(): string {
  try {
    mkdirSync(cacheFolder(), { recursive: true, mode: 0o700 });
    return mkdtempSync(join(cacheFolder(), `draft-${pidSpace()}-${process.pid}-`));
  } catch (error) {
    const { code } = error as NodeJS.ErrnoException;
    throw new Error(`can't write to ${cacheFolder()} (${code}); set XDG_CACHE_HOME to a folder of your own`);
  }
}

async function add(name: string, entry: string, unpack: Unpack): Promise<Description> {
  const draft = newDraft();
  const notice = setTimeout(() => console.error(`Unpacking ${name} into ${cacheFolder()}`), silenceMsMax);
  try {
    const root = new RootFolder(join(draft, 'root'), cacheBytesMax());
    const description = {
      ...(await unpack(root, (digests) => reuseLayers(name, digests, root))),
      users: root.readText('/etc/passwd'),
      groups: root.readText('/etc/group'),
      owners: root.finish(),
      bytes: root.bytes,
      name,
      layers: root.history().layers.map(({ digest }) => digest),
    };
    if (description.layers.length > 1) writeFileSync(join(draft, historyFile), JSON.stringify(root.history()));
    writeFileSync(join(draft, 'image.json'), JSON.stringify(description));
    markInUse(draft);
    if (existsSync(entry) && descriptionOf(entry) === undefined) discard(entry);
    renameUnlessTaken(draft, entry);
    return description;
  } finally {
    clearTimeout(notice);
    rmSync(draft, { recursive: true, force: true });
  }
}

function reuseLayers(name: string, digests: readonly string[], root: RootFolder): number {
  const builds = pathsInCache(entryName).flatMap((entry) => {
    const { name: own, layers = [], bytes = 0 } = descriptionOf(entry) ?? {};
    if (own !== name || !existsSync(join(entry, historyFile)) || isInUse(entry)) return [];
    const different = layers.findIndex((digest, index) => digest !== digests[index]);
    return { entry, bytes, shared: different < 0 ? layers.length : different };
  });
  const [best] = builds.sort((a, b) => b.shared - a.shared);
  if (best === undefined || best.shared === 0) return 0;
  const taken = newDraft();
  try {
    renameUnlessTaken(best.entry, taken);
    if (!existsSync(join(taken, historyFile))) return 0;
    const history: History = JSON.parse(readFileSync(join(taken, historyFile), 'utf8'));
    root.takeOver(join(taken, 'root'), history, best.bytes, best.shared);
    return best.shared;
  } finally {
    rmSync(taken, { recursive: true, force: true });
  }
}

/** Another command may have added or removed the same entry meanwhile. */
function renameUnlessTaken(from: string, to: string): void {
  try {
    renameSync(from, to);
  } catch (error) {
    if (!['ENOTEMPTY', 'EEXIST', 'ENOENT'].includes((error as NodeJS.ErrnoException).code ?? '')) throw error;
  }
}

/** An interruption must not leave half an image under its name. */
function discard(entry: string): void {
  const draft = newDraft();
  renameUnlessTaken(entry, draft);
  rmSync(draft, { recursive: true, force: true });
}

/** Undefined if the entry is missing or damaged. */
function descriptionOf(entry: string): Description | undefined {
  try {
    statSync(join(entry, 'root'));
    return JSON.parse(readFileSync(join(entry, 'image.json'), 'utf8'));
  } catch {
    return undefined;
  }
}

const isRunning = (pid: string): boolean => existsSync(`/proc/${pid}`);
const marksOf = (entry: string): string[] =>
  existsSync(entry) ? readdirSync(entry).filter((name) => markName.test(name)) : [];
const lastUseMs = (entry: string): number => statSync(entry, { throwIfNoEntry: false })?.mtimeMs ?? 0;
const isInUse = (entry: string): boolean => marksOf(entry).some((mark) => isLive(entry, mark));
const ownMark = (): string => `${process.pid}-${pidSpace()}`;
/** Those that have this process id and a space. */
const fullMarksOf = (entry: string, pid: string): string[] =>
  marksOf(entry).filter((mark) => mark.startsWith(`${pid}-`));

function isLive(entry: string, mark: string): boolean {
  const [pid = '', space] = mark.split('-');
  if (space === pidSpace()) return isRunning(pid);
  if (space !== undefined) return Date.now() - lastUseMs(join(entry, mark)) < foreignMarkAgeMsMax;
  const full = fullMarksOf(entry, pid);
  return full.length === 0 ? isRunning(pid) : full.some((each) => isLive(entry, each));
}

/** Empty files for each process. Creating them also dates the entry. */
function markInUse(entry: string): void {
  const dead = marksOf(entry).filter((mark) => !isLive(entry, mark));
  for (const mark of dead) rmSync(join(entry, mark), { force: true });
  for (const mark of [ownMark(), String(process.pid)]) writeFileSync(join(entry, mark), '');
}

/** A command in another container can't tell whether this one still runs. */
function keepUntilExit(entry: string): void {
  if (!isMainThread) return;
  if (usedEntries.size === 0) {
    setInterval(renewOwnMarks, markRenewalMs).unref();
    process.once('exit', removeOwnMarks);
  }
  usedEntries.add(entry);
}

function renewOwnMarks(): void {
  for (const entry of usedEntries) if (existsSync(entry)) markInUse(entry);
}

function removeOwnMarks(): void {
  const pid = String(process.pid);
  for (const entry of usedEntries) {
    rmSync(join(entry, ownMark()), { force: true });
    if (fullMarksOf(entry, pid).length === 0) rmSync(join(entry, pid), { force: true });
  }
}

const pathsInCache = (name: RegExp): string[] =>
  readdirSync(cacheFolder())
    .filter((each) => name.test(each))
    .map((each) => join(cacheFolder(), each));

/** A command in another container or on another computer may share the cache, and its process id means nothing here. */
function pidSpace(): string {
  const namespace = statSync('/proc/self/ns/pid', { throwIfNoEntry: false })?.ino;
  return hash('sha256', `${hostname()} ${namespace}`).slice(0, 8);
}

function removeAbandonedDrafts(): void {
  for (const draft of pathsInCache(draftName)) {
    const [, space, pid = ''] = basename(draft).split('-');
    const isOrphan = space === pidSpace() && !isRunning(pid);
    if (isOrphan || Date.now() - lastUseMs(draft) > draftAgeMsMax) rmSync(draft, { recursive: true, force: true });
  }
}

function evict(): void {
  const entries = pathsInCache(entryName);
  let bytes = 0;
  for (const entry of entries.sort((a, b) => lastUseMs(b) - lastUseMs(a))) {
    const size = descriptionOf(entry)?.bytes ?? 0;
    if (bytes + size > cacheBytesMax() && !isInUse(entry)) discard(entry);
    else bytes += size;
  }
}
