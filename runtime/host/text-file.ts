// Reads a text file that a user saved, in any encoding that editors and shells write.

import { readFileSync } from 'node:fs';
import { decodeText } from '../../cluster/objects/values/text.ts';

export function readTextFile(path: string): string {
  return textOf(readFileSync(path), path);
}

/** `source` names the bytes in an error. */
export function textOf(bytes: Uint8Array, source: string): string {
  const text = decodeText(bytes);
  if (text === null || text.includes('\0'))
    throw new Error(`${source} is not text in UTF-8, or in UTF-16 with a byte order mark`);
  return text;
}
