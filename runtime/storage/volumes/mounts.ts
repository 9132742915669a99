// Reads and changes the node's mount table.

import { execFile } from 'node:child_process';
import { readFile } from 'node:fs/promises';
import { volumeLimits } from '../../../cluster/limits/volumes.ts';
import { ignoring } from './file-tree.ts';

export const isWithin = (path: string, directory: string): boolean =>
  path === directory || path.startsWith(directory.endsWith('/') ? directory : `${directory}/`);

export const mount = (...args: string[]): Promise<void> => run('mount', args);

/** The mount points at or below `directory`, outermost first. */
export async function mountsWithin(directory: string): Promise<string[]> {
  const table = (await ignoring(['ENOENT'], readFile('/proc/self/mountinfo', 'utf8'))) ?? '';
  return table
    .split('\n')
    .map((line) => unescapePath(line.split(' ')[4] ?? ''))
    .filter((path) => isWithin(path, directory))
    .sort();
}

/** The kernel's mount table and /etc/fstab write a space as `\040`. */
export const unescapePath = (field: string): string =>
  field.replace(/\\([0-7]{3})/g, (_, octal: string) => String.fromCharCode(parseInt(octal, 8)));

export const isMounted = async (path: string): Promise<boolean> => (await mountsWithin(path)).includes(path);

/** Detaches every mount at or below `directory`. */
export async function unmountWithin(directory: string): Promise<void> {
  let mounts = await mountsWithin(directory);
  for (let turns = mounts.length; turns > 0 && mounts.length > 0; turns -= 1) {
    const [outermost = '', ...rest] = mounts;
    // Otherwise the unmounts would propagate to the directory that this one is bound from.
    if (rest.some((path) => isWithin(path, outermost))) await mount('--make-rprivate', outermost);
    // A lazy unmount doesn't wait for an unreachable NFS server, but resolving its path would.
    await run('umount', ['-l', '-c', outermost]);
    mounts = await mountsWithin(directory);
  }
}

function run(program: string, args: readonly string[]): Promise<void> {
  return new Promise((resolve, reject) => {
    execFile(program, args, { timeout: volumeLimits.mountTimeoutMs, killSignal: 'SIGKILL' }, (error, _, stderr) => {
      if (error === null) return resolve();
      const cause = error.killed ? 'timed out' : stderr.trim().replace(/\s+/g, ' ') || error.message;
      reject(new Error(`${program} failed: ${cause}`));
    });
  });
}
