// Writes a file that containers mount on its own. A rename would leave them with the old one.

import { constants } from 'node:fs';
import { mkdir, open, readFile, stat, writeFile } from 'node:fs/promises';
import { basename, dirname, join } from 'node:path';
import type { WriteFileCall } from '../../../cluster/ports/volumes.ts';
import { ignoring } from './file-tree.ts';

/** What the node last wrote. It has two texts while a write is under way. */
interface Written {
  readonly texts: readonly string[];
  readonly sandbox?: string | undefined;
}

/** A file that a container has edited stays as it is, until the pod gets a new sandbox. */
export async function updateEtcFile(path: string, { text, sandbox }: WriteFileCall): Promise<string> {
  const recordPath = join(dirname(path), `.${basename(path)}.written`);
  const written = await readFile(recordPath, 'utf8')
    .then((json) => JSON.parse(json) as Written)
    .catch(() => null);
  const record = (texts: readonly string[]): Promise<void> =>
    writeFile(recordPath, JSON.stringify({ texts, sandbox: sandbox ?? written?.sandbox }));
  const stats = await ignoring(['ENOENT'], stat(path));
  // A container may have made it huge.
  const current =
    stats === null || stats.size > 2 * Buffer.byteLength(text) + editSlackBytes ? null : await readFile(path, 'utf8');
  const isNewSandbox = sandbox !== undefined && sandbox !== written?.sandbox;
  // Earlier releases kept no record. Between two of their versions of a file, only the nameservers differ.
  const isUntouched =
    current !== null && (written?.texts.includes(current) ?? withoutServers(current) === withoutServers(text));
  // An empty file without a record is what a crash leaves of the first write.
  if (stats !== null && !isNewSandbox && !isUntouched && (written !== null || stats.size > 0)) {
    await record(written?.texts ?? []);
    return path;
  }
  await mkdir(dirname(path), { recursive: true });
  if (current !== text) {
    await record([text, current ?? '']);
    await writeInPlace(path, text);
  }
  await record([text]);
  return path;
}

const editSlackBytes = 2 ** 20;
const withoutServers = (text: string): string => text.replace(/^nameserver .*\n/gm, '');

export async function writeInPlace(path: string, text: string): Promise<string> {
  await mkdir(dirname(path), { recursive: true });
  // Truncate last, so that a reader never finds the file empty.
  const file = await open(path, constants.O_WRONLY | constants.O_CREAT);
  try {
    await file.writeFile(text);
    await file.truncate(Buffer.byteLength(text));
    await ignoring(['EPERM'], file.chmod(0o644));
  } finally {
    await file.close();
  }
  return path;
}
