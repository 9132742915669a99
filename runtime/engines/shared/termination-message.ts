// Reads as much of a termination message as Kubernetes shows.

import { closeSync, openSync, readSync } from 'node:fs';

/** As in Kubernetes: bytes of the file, or bytes and lines of the log. */
const fileBytesMax = 4_096;
export const logBytesMax = 2_048, logLinesMax = 80;

export function firstBytes(path: string): string {
  let file: number;
  try {
    file = openSync(path, 'r');
  } catch {
    return '';
  }
  const bytes = Buffer.alloc(fileBytesMax), read = readSync(file, bytes);
  closeSync(file);
  return bytes.subarray(0, read).toString('utf8');
}
