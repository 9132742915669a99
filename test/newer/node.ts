// Unpacks the newest Node from npm, without installing it.

import { existsSync, mkdirSync, renameSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { npmPack, run } from '../../tools/release/programs.ts';

/** Returns the folder with the program, which later runs use again unless they want it `fresh`. */
export function newerNode(fresh = false): string {
  const dir = '/var/cache/shoal-tests/node-latest';
  const folder = join(dir, 'bin');
  if (existsSync(folder) && !fresh) return folder;
  console.log(`Unpacking the newest Node into ${dir}`);
  rmSync(dir, { recursive: true, force: true });
  mkdirSync(dir, { recursive: true });
  run('tar', ['-xzf', npmPack(`node-linux-${process.arch}@latest`, dir), 'package/bin'], dir);
  // The folder appears last, so an interrupted run leaves nothing that looks complete.
  renameSync(join(dir, 'package/bin'), folder);
  return folder;
}
