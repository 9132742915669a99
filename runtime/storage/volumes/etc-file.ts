// Writes a file that containers mount on its own. A rename would leave them with the old one.

import { constants } from 'node:fs';
import { mkdir, open } from 'node:fs/promises';
import { dirname } from 'node:path';
import { ignoring } from './file-tree.ts';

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
