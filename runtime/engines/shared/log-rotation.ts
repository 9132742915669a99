// Rotates a container's log file.

import { closeSync, openSync, renameSync } from 'node:fs';

/**
 * Leaves an empty file in the log's place at once. A collector looks for it as soon as it sees the rename. If there is
 * none, Fluent Bit looks again only a minute later, and loses what has been rotated away by then. Node can't exchange
 * two files atomically, so on a busy host the collector may still come first.
 */
export function rotateLog(path: string): void {
  renameSync(path, `${path}.1`);
  closeSync(openSync(path, 'a', 0o640));
}
