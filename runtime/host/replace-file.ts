// Writes a file so that readers, and the next start after a power cut, see either the old or the new contents.

import { closeSync, existsSync, fsyncSync, openSync, readFileSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import { basename, dirname, join } from 'node:path';

export interface ReplaceOptions {
  /** Private by default. */
  readonly mode?: number;
  /** False for a file that a reboot makes worthless, which then costs no sync. */
  readonly durable?: boolean;
}

/** Leaves the file alone if it has these contents already. */
export function replaceFile(path: string, data: string | Uint8Array, { mode = 0o600, durable = true }: ReplaceOptions = {}): void {
  if (existsSync(path) && readFileSync(path).equals(Buffer.from(data))) return;
  // A name like `config.new` may be a user's file.
  const draft = join(dirname(path), `.${basename(path)}.shoal-${process.pid}`);
  try {
    writeFileSync(draft, data, { mode, flush: durable });
    renameSync(draft, path);
  } catch (error) {
    rmSync(draft, { force: true });
    throw error;
  }
  if (!durable) return;
  const directory = openSync(dirname(path), 'r');
  try {
    fsyncSync(directory);
  } finally {
    closeSync(directory);
  }
}
