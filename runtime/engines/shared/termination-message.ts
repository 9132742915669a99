// The files that hold termination messages, and as much of one as Kubernetes shows.

import { closeSync, openSync, readSync } from 'node:fs';
import { chmod, rm, writeFile } from 'node:fs/promises';

/** As in Kubernetes: bytes of the file, or bytes and lines of the log. */
const fileBytesMax = 4_096;
export const logBytesMax = 2_048,
  logLinesMax = 80;

let lastWrite: Promise<unknown> = Promise.resolve();

/** A stalled disk must hold neither the event loop nor more than one of its pool's threads. */
export function inTurn(write: () => Promise<void>): Promise<void> {
  const done = lastWrite.then(write);
  lastWrite = done.catch(() => undefined);
  return done;
}

/** Keeps what the file holds already. The container may run as any user. */
export const createMessageFile = (path: string): Promise<void> =>
  inTurn(() => writeFile(path, '', { flag: 'a' }).then(() => chmod(path, 0o666)));

export const removeMessageFile = (path: string): Promise<void> => inTurn(() => rm(path, { force: true }));

export function firstBytes(path: string): string {
  let file: number;
  try {
    file = openSync(path, 'r');
  } catch {
    return '';
  }
  const bytes = Buffer.alloc(fileBytesMax),
    read = readSync(file, bytes);
  closeSync(file);
  return bytes.subarray(0, read).toString('utf8');
}
