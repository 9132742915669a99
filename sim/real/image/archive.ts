// Writes layers, and an archive of images in the format of `docker save`. Files are streamed, and nothing is compressed.

import { createHash } from 'node:crypto';
import { createReadStream, createWriteStream, readFileSync, statSync } from 'node:fs';
import { dirname } from 'node:path';
import { pipeline } from 'node:stream/promises';
import { pack } from 'tar-stream';
import type { Headers, Pack } from 'tar-stream';
import { hostArchitecture } from '../../../runtime/host/architecture.ts';
import { imagePaths, isWithin } from './paths.ts';

export type Entry =
  | { readonly kind: 'copy'; readonly source: string; readonly mode: number }
  | { readonly kind: 'text'; readonly text: string; readonly mode: number }
  | { readonly kind: 'link'; readonly target: string }
  | { readonly kind: 'folder' };

/** By absolute path in the image. The folders above them are implied. */
export type Entries = Map<string, Entry>;

export interface Layer {
  readonly file: string;
  readonly digest: string;
}

export interface Image {
  readonly tag: string;
  /** The command, the environment and so on. */
  readonly settings: object;
  readonly layers: readonly Layer[];
}

const created = '1970-01-01T00:00:00Z';
/** A smaller file is cheaper to read at once. */
const streamedBytesMin = 2 ** 20;

export async function writeArchive(images: readonly Image[], file: string): Promise<void> {
  const entries: Entries = new Map();
  const manifest = images.map(({ tag, settings, layers }) => {
    const text = JSON.stringify({
      architecture: hostArchitecture(),
      os: 'linux',
      created,
      config: settings,
      rootfs: { type: 'layers', diff_ids: layers.map(({ digest }) => `sha256:${digest}`) },
      history: layers.map(() => ({ created, created_by: 'shoal' })),
    });
    const config = `${createHash('sha256').update(text).digest('hex')}.json`;
    entries.set(`/${config}`, { kind: 'text', text, mode: 0o644 });
    for (const layer of layers)
      entries.set(`/${layer.digest}/layer.tar`, { kind: 'copy', source: layer.file, mode: 0o644 });
    return { Config: config, RepoTags: [tag], Layers: layers.map(({ digest }) => `${digest}/layer.tar`) };
  });
  entries.set('/manifest.json', { kind: 'text', text: JSON.stringify(manifest), mode: 0o644 });
  await writeTar(entries, file, () => {});
}

export async function writeLayer(entries: Entries, file: string): Promise<Layer> {
  const hash = createHash('sha256');
  await writeTar(entries, file, (chunk) => hash.update(chunk));
  return { file, digest: hash.digest('hex') };
}

async function writeTar(given: Entries, file: string, onChunk: (chunk: Buffer) => unknown): Promise<void> {
  const entries = new Map(given);
  for (const path of entries.keys()) {
    const folder = dirname(path);
    if (folder !== '/' && !entries.has(folder)) entries.set(folder, { kind: 'folder' });
  }
  const tar = pack();
  async function fill(): Promise<void> {
    for (const [path, entry] of [...entries].sort(([a], [b]) => (a < b ? -1 : 1))) await add(tar, path, entry);
    tar.finalize();
  }
  async function* observe(chunks: AsyncIterable<Buffer>): AsyncGenerator<Buffer> {
    for await (const chunk of chunks) {
      onChunk(chunk);
      yield chunk;
    }
  }
  fill().catch((error: Error) => tar.destroy(error));
  // A package may hold secrets, such as those in `.env`.
  await pipeline(tar, observe, createWriteStream(file, { mode: 0o600, highWaterMark: streamedBytesMin }));
}

function add(tar: Pack, path: string, entry: Entry): Promise<void> {
  const common = { name: path.slice(1), mtime: new Date(0), uid: 0, gid: 0 };
  const addWhole = (headers: Partial<Headers>, data: string | Buffer = ''): Promise<void> =>
    new Promise((resolve, reject) => {
      tar.entry({ ...common, ...headers }, data, (error) => (error ? reject(error) : resolve()));
    });
  if (entry.kind === 'folder') return addWhole({ type: 'directory', mode: folderModeOf(path) });
  if (entry.kind === 'link') return addWhole({ type: 'symlink', linkname: entry.target, mode: 0o777 });
  if (entry.kind === 'text') return addWhole({ mode: entry.mode }, entry.text);
  const { size } = statSync(entry.source);
  if (size < streamedBytesMin) return addWhole({ mode: entry.mode }, readFileSync(entry.source));
  const chunks = createReadStream(entry.source, { highWaterMark: streamedBytesMin });
  return pipeline(chunks, tar.entry({ ...common, mode: entry.mode, size }));
}

/** The simulator enforces no permissions, so any user may write to the package and to the usual folders. */
function folderModeOf(path: string): number {
  if (path === '/tmp' || path === '/var/tmp') return 0o1777;
  return path === '/root' || isWithin(path, imagePaths.files) ? 0o777 : 0o755;
}
