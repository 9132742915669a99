// Reads and writes gzipped tar archives without the system's tar, whose flags differ between Linux and macOS.
// Both work in memory: for thousands of small files, streams to the disk and to zlib cost more than the compression.

import { lstatSync, mkdirSync, readdirSync, readFileSync, readlinkSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { gunzipSync, gzipSync } from 'node:zlib';
import { extract, pack } from 'tar-stream';
import { sourceDate } from './programs.ts';

/**
 * Packs the folder under the name `top`, and returns the bytes of its files. The order, owners, times and modes don't
 * depend on the computer.
 */
export async function writeArchive(folder: string, top: string, file: string): Promise<number> {
  const archive = pack();
  const fixed = { uid: 0, gid: 0, mtime: new Date(Number(sourceDate) * 1000) };
  let bytes = 0;

  function add(path: string, name: string): void {
    if (!fitsHeader(name)) throw new Error(`${name} needs a pax header, which dpkg can't read`);
    const stats = lstatSync(path);
    if (stats.isSymbolicLink()) {
      archive.entry({ ...fixed, name, type: 'symlink', mode: 0o777, linkname: readlinkSync(path) });
    } else if (stats.isDirectory()) {
      archive.entry({ ...fixed, name: `${name}/`, type: 'directory', mode: 0o755 });
      for (const child of readdirSync(path).toSorted()) add(join(path, child), `${name}/${child}`);
    } else {
      const mode = stats.mode & 0o100 ? 0o755 : 0o644;
      bytes += stats.size;
      archive.entry({ ...fixed, name, mode }, readFileSync(path));
    }
  }

  add(folder, top);
  archive.finalize();
  writeFileSync(file, gzipSync(await contentsOf(archive)));
  return bytes;
}

/** A ustar header holds a prefix of 155 bytes and a name of 100, of which a folder's slash takes one. */
const fitsHeader = (name: string): boolean => /^([ -~]{1,155}\/)?[ -~]{1,99}$/.test(name);

/** Unpacks the files of an npm package that was built here or has passed its checksum. */
export async function unpackPackage(tarball: string, folder: string, only?: readonly string[]): Promise<void> {
  const entries = extract();
  entries.end(gunzipSync(readFileSync(tarball), { chunkSize: 2 ** 20 }));
  for await (const entry of entries) {
    const { type, mode = 0o644 } = entry.header;
    const name = entry.header.name.replace(/^package\//, '');
    if (type !== 'file' || only?.includes(name) === false) {
      entry.resume();
      continue;
    }
    mkdirSync(dirname(join(folder, name)), { recursive: true });
    writeFileSync(join(folder, name), await contentsOf(entry), { mode });
  }
}

const contentsOf = async (stream: AsyncIterable<Buffer>): Promise<Buffer> =>
  Buffer.concat(await Array.fromAsync(stream));
