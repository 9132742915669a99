// Records which rigs exist. A rig's folder is its record: it is made first and removed last, and its name is also that
// of the rig's cgroup and a part of the path of each of its loop devices' files. A run locks the folder, so the kernel
// knows whether it is alive. `npm run trial interrupted-runs` tests the cleanup after an interrupted run.

import { spawnSync } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import { closeSync, constants, existsSync, fstatSync, lstatSync, mkdirSync, openSync } from 'node:fs';
import { readdirSync, readFileSync, realpathSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { replaceFile } from '../host/replace-file.ts';
import { cleanEnvironment } from './programs.ts';
import type { KeptRig } from './types.ts';

/** Where a rig or one of its hosts has its resources. */
export interface Place {
  readonly dir: string;
  /** The path of its cgroup, which is also how `dir` ends. */
  readonly path: string;
}

export interface LockedRecord extends Place {
  readonly id: string;
  /** It may be called twice. */
  unlock(): void;
}

const prefix = 'shoal-rig-';
const idPattern = /^[0-9a-f]{12}$/;
const keptFile = 'kept.json';

/** A Unix socket's path has at most 107 bytes, and the rig adds 45. */
const folderLengthMax = 60;
const createAttemptsMax = 5;

/** /tmp is often in memory. */
export function ledgerFolder(): string {
  const given = process.env['SHOAL_RIG_DIR'] || '/var/tmp';
  if (!existsSync(given))
    throw new Error(`${given} does not exist; set SHOAL_RIG_DIR to a folder for the hosts' disks`);
  const folder = realpathSync(given);
  if (!/^[\w./-]+$/.test(folder) || folder.length > folderLengthMax) {
    throw new Error(
      `the hosts' disks can't be kept in ${folder}; set SHOAL_RIG_DIR to a path of at most ${folderLengthMax} ` +
        'letters, digits, dots, dashes and slashes',
    );
  }
  return folder;
}

export function createRecord(): LockedRecord {
  for (let attempt = 0; attempt < createAttemptsMax; attempt++) {
    const id = randomBytes(6).toString('hex');
    mkdirSync(dirOf(id), { mode: 0o700 });
    // Another run may take the folder for a dead run's before it is locked, and then removes it.
    const record = lockRecord(id);
    if (record !== null) return record;
    rmSync(dirOf(id), { recursive: true, force: true });
  }
  throw new Error(`can't lock a folder in ${ledgerFolder()}; set SHOAL_RIG_DIR to a folder on a local disk`);
}

/** Locks a rig's record. Null if there is no such record, or a live process has locked it. */
export function lockRecord(id: string): LockedRecord | null {
  if (!isRecord(id)) return null;
  const dir = dirOf(id);
  const descriptor = openFolder(dir);
  if (descriptor === null) return null;
  // The lock belongs to the open folder, so it outlasts `flock` and ends with this process.
  const { status, error } = spawnSync('flock', ['--nonblock', '3'], {
    env: cleanEnvironment(),
    stdio: ['ignore', 'ignore', 'ignore', descriptor],
  });
  if (status !== 0 || fstatSync(descriptor).ino !== lstatSync(dir, { throwIfNoEntry: false })?.ino) {
    closeSync(descriptor);
    if (error !== undefined) throw error;
    return null;
  }
  let isLocked = true;
  function unlock(): void {
    if (isLocked) closeSync(descriptor as number);
    isLocked = false;
  }
  return { id, dir, path: `${prefix}${id}`, unlock };
}

export function recordedIds(): string[] {
  const names = readdirSync(ledgerFolder()).filter((name) => name.startsWith(prefix));
  const ids = names.map((name) => name.slice(prefix.length));
  return ids.filter(isRecord).sort();
}

export function markKept({ id, dir }: LockedRecord, hosts: readonly string[]): void {
  const kept: KeptRig = { id, createdAt: new Date().toISOString(), hosts };
  replaceFile(join(dir, keptFile), JSON.stringify(kept));
}

/** The mark of a kept rig. Null unless the rig is kept. */
export function readKept(id: string): KeptRig | null {
  if (!isRecord(id)) return null;
  try {
    return JSON.parse(readFileSync(keptFileOf(id), 'utf8')) as KeptRig;
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === 'ENOENT') return null;
    // A damaged mark still says that somebody wanted the rig.
    return { id, createdAt: '', hosts: [] };
  }
}

export const keptFileOf = (id: string): string => join(dirOf(id), keptFile);

export const placeIn = ({ dir, path }: Place, name: string): Place => ({
  dir: join(dir, name),
  path: join(path, name),
});

const dirOf = (id: string): string => join(ledgerFolder(), `${prefix}${id}`);

/** Anybody can put a folder or a link into /var/tmp, so only this user's private folders count. */
function isRecord(id: string): boolean {
  if (!idPattern.test(id)) return false;
  const stats = lstatSync(dirOf(id), { throwIfNoEntry: false });
  return stats?.isDirectory() === true && stats.uid === process.getuid?.() && (stats.mode & 0o077) === 0;
}

function openFolder(dir: string): number | null {
  try {
    return openSync(dir, constants.O_RDONLY | constants.O_DIRECTORY | constants.O_NOFOLLOW);
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === 'ENOENT') return null;
    throw error;
  }
}
