// Applies an image's layers to a folder. Every path is resolved as if that folder were the root, so no name or link in
// an archive leads outside it. All layers but the first can be undone, so that a rebuilt image needs only its new ones.

import {
  chmodSync,
  closeSync,
  linkSync,
  lstatSync,
  lutimesSync,
  mkdirSync,
  openSync,
  readdirSync,
  readFileSync,
  readlinkSync,
  renameSync,
  rmSync,
  symlinkSync,
  unlinkSync,
  writeFileSync,
} from 'node:fs';
import type { Stats } from 'node:fs';
import { basename, dirname, join, resolve } from 'node:path';
import type { Headers } from 'tar-stream';
import { programLimits } from '../limits.ts';
import type { Owner } from './image.ts';

export interface LayerEntry {
  readonly header: Headers;
  readonly content: AsyncIterable<Uint8Array> | Iterable<Uint8Array>;
}

/** Plain data, with which another `RootFolder` can take the folder over. */
export interface History {
  readonly headers: readonly (readonly [path: string, header: KeptHeader])[];
  readonly layers: readonly AppliedLayer[];
}

interface AppliedLayer {
  readonly digest: string;
  readonly bytesBefore: number;
  readonly steps: Step[];
}

type Step = { readonly path: string } & (
  | { readonly kind: 'made' }
  | { readonly kind: 'displaced'; readonly name: string }
  | { readonly kind: 'mode'; readonly mode: number }
  | { readonly kind: 'header'; readonly header: KeptHeader }
);

type KeptHeader = Partial<Pick<Headers, 'uid' | 'gid' | 'mode' | 'type'>> & { readonly mtimeMs?: number };

/** Beside the root folder. It holds what later layers have removed or replaced. */
const displacedIn = (folder: string): string => `${folder}-displaced`;

const whiteout = '.wh.';
const opaqueWhiteout = '.wh..wh..opq';
const linksFollowedMax = 40;
const setIdBits = 0o6000;
const blockBytes = 4096;

export class RootFolder {
  /** About what it takes on disk. */
  bytes = 0;
  readonly #folder: string;
  readonly #bytesMax: number;
  /** By path in the image. Some have been removed since. */
  readonly #headers = new Map<string, KeptHeader>();
  #layers: AppliedLayer[] = [];
  /** What the current layer has written, and the folders above that. */
  readonly #fresh = new Set<string>();
  /** Fresh paths that are known to be folders, with no link on the way. This spares most lookups. */
  readonly #folders = new Set<string>();

  constructor(folder: string, bytesMax: number) {
    this.#folder = folder;
    this.#bytesMax = bytesMax;
    this.#makeFolders('/');
  }

  async addLayer(entries: AsyncIterable<LayerEntry> | Iterable<LayerEntry>, digest = ''): Promise<void> {
    this.#layers.push({ digest, bytesBefore: this.bytes, steps: [] });
    this.#fresh.clear();
    this.#folders.clear();
    for await (const entry of entries) {
      const path = this.#placeOf(entry.header.name);
      const name = basename(path);
      if (name === opaqueWhiteout) this.#hideLower(dirname(path));
      else if (name.startsWith(whiteout)) this.#hideLower(join(dirname(path), name.slice(whiteout.length)), true);
      else if (path !== '/') await this.#add(path, entry);
    }
  }

  history(): History {
    return { headers: [...this.#headers], layers: this.#layers };
  }

  /** In place of the first `count` layers. It moves the other root folder here, and undoes that one's further layers. */
  takeOver(folder: string, { headers, layers }: History, bytes: number, count: number): void {
    rmSync(this.#folder, { recursive: true });
    renameSync(folder, this.#folder);
    if (lstatSync(displacedIn(folder), { throwIfNoEntry: false }))
      renameSync(displacedIn(folder), displacedIn(this.#folder));
    for (const [path, header] of headers) this.#headers.set(path, header);
    for (const step of layers
      .slice(count)
      .flatMap(({ steps }) => steps)
      .reverse())
      this.#undo(step);
    this.#layers = layers.slice(0, count);
    this.bytes = layers[count]?.bytesBefore ?? bytes;
  }

  /** Sets the times, which later entries would have changed, and returns the owners, which only root could set. */
  finish(path = '/'): Owner[] {
    const below = this.#pathsIn(path).flatMap((each) => this.finish(each));
    const { uid = 0, gid = 0, mtimeMs = 0, mode = 0, type } = this.#headers.get(path) ?? {};
    lutimesSync(this.#real(path), new Date(mtimeMs), new Date(mtimeMs));
    if (type !== 'directory' && (mode & setIdBits) !== 0) return [[path, uid, gid, mode & setIdBits]];
    return uid === 0 && gid === 0 ? below : [[path, uid, gid], ...below];
  }

  /** Empty if there is no such file. */
  readText(name: string): string {
    const path = this.#follow(name);
    return this.#stat(path)?.isFile() ? readFileSync(this.#real(path), 'utf8') : '';
  }

  async #add(path: string, { header, content }: LayerEntry): Promise<void> {
    const { type, mode = 0o755, size = 0, linkname } = header;
    this.bytes += Math.max(size, blockBytes);
    if (this.bytes > this.#bytesMax) throw new Error('it is larger than the cache; raise SHOAL_SIM_CACHE_MIB');
    if (this.#headers.size >= programLimits.imageFilesMax)
      throw new Error(`it has more than ${programLimits.imageFilesMax} files`);
    this.#makeFolders(type === 'directory' ? path : dirname(path));
    const { uid = 0, gid = 0, mtime } = header;
    this.#setHeader(path, { uid, gid, mode: header.mode ?? 0, type, mtimeMs: mtime?.getTime() ?? 0 });
    this.#fresh.add(path);
    const real = this.#real(path);
    if (type === 'directory') this.#note({ kind: 'mode', path, mode: lstatSync(real).mode & 0o7777 });
    // The user must be able to remove it again.
    if (type === 'directory') return chmodSync(real, mode | 0o700);
    this.#remove(path);
    this.#note({ kind: 'made', path });
    if (type === 'symlink') return symlinkSync(linkname ?? '', real);
    if (type === 'link') return linkSync(this.#real(this.#placeOf(linkname ?? '')), real);
    // Devices come from the supervisor.
    if (type !== 'file' && type !== 'contiguous-file') return;
    const fd = openSync(real, 'wx');
    try {
      for await (const chunk of content) writeFileSync(fd, chunk);
    } finally {
      closeSync(fd);
    }
    // A set-user-ID program in the cache would run as the user who unpacked it.
    chmodSync(real, (mode & 0o777) | 0o400);
  }

  #makeFolders(path: string): void {
    if (this.#folders.has(path)) return;
    if (path !== '/') this.#makeFolders(dirname(path));
    this.#fresh.add(path);
    this.#folders.add(path);
    if (this.#stat(path)?.isDirectory()) return;
    this.#remove(path);
    this.#note({ kind: 'made', path });
    mkdirSync(this.#real(path));
    chmodSync(this.#real(path), 0o755);
    this.#setHeader(path, {});
  }

  #setHeader(path: string, header: KeptHeader): void {
    const before = this.#headers.get(path);
    if (before !== undefined) this.#note({ kind: 'header', path, header: before });
    this.#headers.set(path, header);
  }

  #note(step: Step): void {
    if (this.#layers.length > 1) this.#layers.at(-1)?.steps.push(step);
  }

  #undo(step: Step): void {
    const real = this.#real(step.path);
    if (step.kind === 'made') removeAll(real);
    else if (step.kind === 'displaced') renameSync(join(displacedIn(this.#folder), step.name), real);
    else if (step.kind === 'mode') chmodSync(real, step.mode);
    else this.#headers.set(step.path, step.header);
  }

  /** Removes what earlier layers have put below this path. */
  #hideLower(path: string, includesItself = false): void {
    if (includesItself && path !== '/' && !this.#fresh.has(path)) return this.#remove(path);
    for (const each of this.#pathsIn(path)) this.#hideLower(each, true);
  }

  #remove(path: string): void {
    const stats = this.#stat(path);
    if (stats === undefined) return;
    if (stats.isDirectory()) this.#folders.clear();
    if (this.#layers.length <= 1) return removeAll(this.#real(path));
    const name = `${this.#layers.length}-${this.#layers.at(-1)?.steps.length}`;
    mkdirSync(displacedIn(this.#folder), { recursive: true });
    renameSync(this.#real(path), join(displacedIn(this.#folder), name));
    this.#note({ kind: 'displaced', path, name });
  }

  #pathsIn(path: string): string[] {
    if (!this.#stat(path)?.isDirectory()) return [];
    return readdirSync(this.#real(path))
      .sort()
      .map((name) => join(path, name));
  }

  /** Follows all links but the last name's. */
  #placeOf(name: string): string {
    const path = resolve('/', name);
    return join(this.#follow(dirname(path)), basename(path));
  }

  #follow(path: string): string {
    if (this.#folders.has(path)) return path;
    const names = path.split('/');
    let reached = '/';
    let links = 0;
    for (let name = names.shift(); name !== undefined; name = names.shift()) {
      reached = join(reached, name);
      if (!this.#stat(reached)?.isSymbolicLink()) continue;
      links += 1;
      if (links > linksFollowedMax) throw new Error(`the links at ${path} form a loop`);
      const target = readlinkSync(this.#real(reached));
      names.unshift(...target.split('/'));
      reached = target.startsWith('/') ? '/' : dirname(reached);
    }
    return reached;
  }

  #stat(path: string): Stats | undefined {
    return lstatSync(this.#real(path), { throwIfNoEntry: false });
  }

  #real(path: string): string {
    return this.#folder + path;
  }
}

/** It follows no link, and a missing path is no error. */
function removeAll(real: string): void {
  const stats = lstatSync(real, { throwIfNoEntry: false });
  if (stats?.isDirectory()) rmSync(real, { recursive: true });
  else if (stats !== undefined) unlinkSync(real);
}
