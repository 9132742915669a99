// Gets an image into the cache: from the user's Docker, an archive, a folder, or Shoal's own programs.

import { execFile } from 'node:child_process';
import { createHash } from 'node:crypto';
import {
  accessSync,
  constants,
  createReadStream,
  existsSync,
  lstatSync,
  readdirSync,
  readFileSync,
  readlinkSync,
  statSync,
} from 'node:fs';
import type { Stats } from 'node:fs';
import { join } from 'node:path';
import { pipeline, Readable } from 'node:stream';
import { json } from 'node:stream/consumers';
import { promisify } from 'node:util';
import { extract } from 'tar-stream';
import { at, listAt, textAt } from '../../../cluster/objects/fields.ts';
import { imageConfigOf } from '../../../cluster/objects/records/images/image-config.ts';
import type { ImageConfig } from '../../../cluster/objects/records/images/image-config.ts';
import { anyArchitecture } from '../../../cluster/objects/records/images/stored-images.ts';
import { openArchive, openFromDocker } from '../../../runtime/admin/images/source.ts';
import type { Source } from '../../../runtime/admin/images/source.ts';
import { builtinImages, tinyBytes } from '../../../runtime/engines/images/archive.ts';
import { readArchive } from '../../../runtime/engines/images/store/read-archive.ts';
import type { Archive, ArchivedBuild } from '../../../runtime/engines/images/store/read-archive.ts';
import { digestOf } from '../../../runtime/engines/images/store/streams.ts';
import type { Chunks } from '../../../runtime/engines/images/store/streams.ts';
import type { TarEntry } from '../../../runtime/engines/images/store/tar-file.ts';
import { programLimits } from '../limits.ts';
import { foreignImage, ownArchitecture, ownPlatform, platformOfFile, requireOwnPlatform } from './architecture.ts';
import { cachedImage } from './cache.ts';
import type { Reuse, Unpack } from './cache.ts';
import { noSettings } from './image.ts';
import type { LinuxImage } from './image.ts';
import type { LayerEntry, RootFolder } from './root-folder.ts';

interface WantedImage {
  readonly name: string;
  /** Such as `linux/arm64`. */
  readonly platform: string;
}

const inspectMsMax = 60_000;
const chunkBytes = 2 ** 20;

/** Returns a function that unpacks it. */
export async function findImage(name: string): Promise<() => Promise<LinuxImage>> {
  const own = builtinImages.find((each) => each.name === name);
  if (own !== undefined) {
    const { entrypoint, command, program } = own;
    const image = await imageOfOneFile(entrypoint[0] ?? '', tinyBytes(ownArchitecture(), program));
    return async () => ({ ...image, settings: { ...noSettings, entrypoint, command } });
  }
  const id = await dockerIdOf(name);
  const platform = ownPlatform();
  return () =>
    cachedImage(name, ['docker', id, platform], async (root, reuse) =>
      unpackAndClose(await openFromDocker([id], () => {}), { name, platform }, root, reuse),
    );
}

/** An archive of `docker save`, an OCI layout, or a folder with a root file system. */
export function imageAtPath(path: string, name: string, platform: string = ownPlatform()): Promise<LinuxImage> {
  const stats = statSync(path);
  if (!stats.isDirectory()) {
    const key = ['archive', path, name, platform, versionOf(stats)];
    return cachedImage(name, key, async (root, reuse) =>
      unpackAndClose(await openArchive(path, () => {}), { name, platform }, root, reuse),
    );
  }
  const files = listFolder(path);
  const key = ['folder', path, platform, [...files].map(([file, each]) => [file, versionOf(each)])];
  if (!isLayout(path)) return cachedImage(name, key, (root) => copyFolder(path, files, root));
  function fileOfLayout(file: string): TarEntry | null {
    // Build tools may link a blob instead of copying it.
    const size = files.has(`/${file}`) ? statSync(join(path, file)).size : 0;
    return size === 0
      ? null
      : { size, read: (length = size) => createReadStream(join(path, file), { end: length - 1 }) };
  }
  const index = statSync(join(path, 'index.json'), { throwIfNoEntry: false });
  return cachedImage(name, [...key, name, index && versionOf(index)], async (root, reuse) =>
    unpack(await readArchive(fileOfLayout), { name, platform }, root, reuse),
  );
}

export async function configAtPath(path: string, name: string): Promise<ImageConfig | undefined> {
  const isPlainFolder = statSync(path).isDirectory() && !isLayout(path);
  if (isPlainFolder) return imageConfigOf({});
  // A scenario that doesn't run its images can use those for amd64 on any computer.
  const isOnAmd64 = ownArchitecture() === 'amd64';
  const own = imageAtPath(path, name);
  return (await (isOnAmd64 ? own : own.catch(() => imageAtPath(path, name, 'linux/amd64')))).config;
}

const isLayout = (folder: string): boolean => existsSync(join(folder, 'oci-layout'));

export function imageOfOneFile(name: string, program: Buffer): Promise<LinuxImage> {
  const digest = digestOf(program);
  return cachedImage(name, ['file', name, digest], async (root) => {
    await root.addLayer([{ header: { name, type: 'file', size: program.length }, content: [program] }]);
    return { digest, settings: noSettings };
  });
}

const versionOf = ({ ino, size, ctimeMs }: Stats): number[] => [ino, size, ctimeMs];

async function dockerIdOf(name: string): Promise<string> {
  try {
    const args = ['image', 'inspect', '--format', '{{.Id}}', '--', name];
    const { stdout } = await promisify(execFile)('docker', args, { timeout: inspectMsMax });
    return stdout.trim();
  } catch (error) {
    const { code, stderr = '' } = error as NodeJS.ErrnoException & { stderr?: string };
    const rule = 'give it a rule in "images" with "image", "executable" or "program"';
    if (code === 'ENOENT') throw new Error(`Docker is not installed; install it, or ${rule}`);
    if (/no such image/i.test(stderr)) throw new Error(`Docker doesn't have it; pull or build it, or ${rule}`);
    throw new Error(`Docker failed (${stderr.trim() || 'no answer'}); fix that, or ${rule}`);
  }
}

const unpackAndClose = (source: Source, wanted: WantedImage, root: RootFolder, reuse: Reuse): ReturnType<Unpack> =>
  unpack(source, wanted, root, reuse).finally(() => source.close());

async function unpack(archive: Archive, wanted: WantedImage, root: RootFolder, reuse: Reuse): ReturnType<Unpack> {
  const build = buildOf(archive, wanted);
  const kept = reuse(build.layers.map(({ digest }) => digest));
  for (const layer of build.layers.slice(kept)) await root.addLayer(entriesOf(archive.read(layer)), layer.digest);
  const config = at(await json(archive.read(build.config)), 'config');
  const forCompose = imageConfigOf(config);
  const { entrypoint, command, user } = forCompose;
  const env = listAt(config, 'Env').map(String);
  const workingDir = textAt(config, 'WorkingDir');
  const stopSignal = textAt(config, 'StopSignal');
  return {
    digest: build.config.digest,
    config: forCompose,
    settings: { entrypoint, command, user, env, workingDir, stopSignal },
  };
}

const shortName = (name: string): string =>
  name
    .replace(/@.*/, '')
    .replace(/^docker\.io\//, '')
    .replace(/^library\//, '')
    .replace(/:latest$/, '');

/** An archive's only image needs no matching name. */
function buildOf({ images }: Archive, { name, platform: wanted }: WantedImage): ArchivedBuild {
  const image = images.find(({ names }) => images.length === 1 || names.map(shortName).includes(shortName(name)));
  if (image === undefined)
    throw new Error(
      `the archive has only ${images.flatMap(({ names }) => names).join(', ') || 'images without names'}`,
    );
  const build = image.builds.find(
    ({ platform }) => platform.startsWith(wanted) || platform === `linux/${anyArchitecture}`,
  );
  if (build === undefined)
    throw foreignImage(
      name,
      image.builds.map(({ platform }) => platform),
    );
  return build;
}

async function* entriesOf(layer: Chunks): AsyncGenerator<LayerEntry> {
  const parser = extract({ allowUnknownFormat: true });
  // An error reaches the loop through the parser.
  pipeline(Readable.from(layer), parser, () => {});
  for await (const entry of parser) {
    yield { header: entry.header, content: entry.on('error', () => {}) };
    entry.resume();
  }
}

/** By path from the folder. Links are not followed. */
function listFolder(folder: string): Map<string, Stats> {
  const files = new Map([['/', statSync(folder)]]);
  for (const [path, stats] of files) {
    if (files.size > programLimits.imageFilesMax)
      throw new Error(`it has more than ${programLimits.imageFilesMax} files`);
    if (stats.isFile() || stats.isDirectory()) requireReadable(folder + path);
    const names = stats.isDirectory() ? readdirSync(folder + path).sort() : [];
    for (const name of names) files.set(join(path, name), lstatSync(join(folder, path, name)));
  }
  return files;
}

function requireReadable(path: string): void {
  try {
    accessSync(path, constants.R_OK);
  } catch {
    throw new Error(`you may not read ${path}; use a copy of the folder that belongs to you, or an archive`);
  }
}

/** As with a Dockerfile's COPY, root owns the files. */
async function copyFolder(folder: string, files: ReadonlyMap<string, Stats>, root: RootFolder): ReturnType<Unpack> {
  const hash = createHash('sha256');
  const platforms = new Set<string>();
  async function* contentOf(name: string, size: number): AsyncGenerator<Buffer> {
    const path = folder + name;
    // Most files are so small that setting up a stream takes longer than copying them.
    const chunks = size < chunkBytes ? [readFileSync(path)] : createReadStream(path, { highWaterMark: chunkBytes });
    let isFirst = true;
    for await (const chunk of chunks) {
      const platform = isFirst ? platformOfFile(chunk) : undefined;
      if (platform !== undefined) platforms.add(platform);
      isFirst = false;
      hash.update(chunk);
      yield chunk;
    }
  }
  function* entries(): Generator<LayerEntry> {
    for (const [name, stats] of files) {
      const header: LayerEntry['header'] = { name, mode: stats.mode & 0o7777, type: 'directory' };
      if (stats.isFile()) Object.assign(header, { type: 'file', size: stats.size, mtime: stats.mtime });
      else if (stats.isSymbolicLink())
        Object.assign(header, { type: 'symlink', linkname: readlinkSync(folder + name) });
      else if (!stats.isDirectory()) continue;
      hash.update(JSON.stringify(header));
      yield { header, content: contentOf(name, stats.size) };
    }
  }
  await root.addLayer(entries());
  requireOwnPlatform(folder, platforms);
  return { digest: `sha256:${hash.digest('hex')}`, settings: noSettings };
}
