// What a store tells other nodes about its copy. It is a small file, which travels as one more NBD export.

import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import type { Hashes } from '../../../cluster/objects/records/volumes/volume-votes.ts';
import { replaceFile } from '../../host/replace-file.ts';
import { imageArguments } from './nbd.ts';
import type { Remote } from './nbd.ts';
import type { VolumePaths } from './paths.ts';
import type { Range } from './ranges.ts';
import { fileExport } from './store.ts';
import type { ServedFile } from './store.ts';
import { toolWithin } from './tools.ts';

export interface Publication {
  readonly sizeBytes: number;
  readonly ranges?: readonly Range[];
  /** Unset if the store serves its table instead. */
  readonly hashes?: Hashes;
  /** Found while hashing. */
  readonly unreadable?: readonly Range[];
}

const sectorBytes = 512;

/** Returns the path of the file. An export is made of whole sectors. */
export function writePublication({ run }: VolumePaths, publication: Publication): string {
  const path = join(run, 'published'),
    text = JSON.stringify(publication);
  replaceFile(path, text.padEnd(Math.ceil(text.length / sectorBytes) * sectorBytes), { durable: false });
  return path;
}

export const ownPublication = ({ run }: VolumePaths): Publication => read(join(run, 'published'));

export async function fetchPublication(target: Remote, sizeBytes: number, timeoutMs: number): Promise<Publication> {
  const publication = read(await fetchFile(target, 'published', 'published', timeoutMs));
  if (publication.sizeBytes !== sizeBytes)
    throw new Error(`the other copy has ${publication.sizeBytes} bytes, and this one ${sizeBytes}`);
  return publication;
}

/** Copies a file that the target serves into the directory of its key, and resolves to its path there. */
export async function fetchFile(target: Remote, id: ServedFile, name: string, timeoutMs: number): Promise<string> {
  const path = join(target.keys, name);
  const image = imageArguments({ ...target, export: fileExport(target.export, id) });
  await toolWithin(timeoutMs, 'qemu-img', 'convert', '-O', 'raw', ...image, path);
  return path;
}

export function partOf<Part extends 'ranges' | 'hashes'>(
  publication: Publication,
  part: Part,
): NonNullable<Publication[Part]> {
  const found = publication[part];
  if (found === undefined) throw new Error(`a copy has published no ${part}`);
  return found;
}

const read = (path: string): Publication => JSON.parse(readFileSync(path, 'utf8')) as Publication;
