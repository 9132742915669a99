// Checks a hostPath against its type, and creates it if the type says so.

import type { Stats } from 'node:fs';
import { chmod, mkdir, stat, writeFile } from 'node:fs/promises';
import { ignoring } from './file-tree.ts';

const types: Readonly<Record<string, { readonly noun: string; readonly matches: (stats: Stats) => boolean }>> = {
  Directory: { noun: 'directory', matches: (stats) => stats.isDirectory() },
  File: { noun: 'file', matches: (stats) => stats.isFile() },
  Socket: { noun: 'socket file', matches: (stats) => stats.isSocket() },
  CharDevice: { noun: 'character device', matches: (stats) => stats.isCharacterDevice() },
  BlockDevice: { noun: 'block device', matches: (stats) => stats.isBlockDevice() },
};

export async function checkHostPath(path: string, type: string): Promise<string> {
  if (!path.startsWith('/')) throw new Error(`hostPath ${path} is not an absolute path`);
  if (type === '') {
    // The engine may have access to a path that a peer without root hasn't.
    await ignoring(['EACCES', 'EROFS'], createDirectory(path));
    return path;
  }
  if (type === 'DirectoryOrCreate') await createDirectory(path);
  if (type === 'FileOrCreate' && (await ignoring(['EEXIST'], writeFile(path, '', { flag: 'wx' }))) !== null) {
    await chmod(path, 0o644);
  }
  const expected = types[type.replace(/OrCreate$/, '')];
  const stats = await ignoring(['ENOENT', 'ENOTDIR'], stat(path));
  if (stats !== null && expected?.matches(stats)) return path;
  throw new Error(`hostPath type check failed: ${path} is not a ${expected?.noun ?? type}`);
}

async function createDirectory(path: string): Promise<void> {
  if (await ignoring(['EEXIST'], mkdir(path, { recursive: true }))) await chmod(path, 0o755);
}
