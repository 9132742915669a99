// Tests that a file system still takes writes, without using any space on it.

import { utimes } from 'node:fs/promises';
import { isOutOfDescriptors } from '../../host/descriptors.ts';
import { syncDirectory } from './files.ts';

/**
 * Resolves to the error, or to null if the write is durable. A full disk is the eviction manager's business,
 * and a lack of descriptors has a check of its own.
 */
export async function probeDirectory(path: string): Promise<string | null> {
  try {
    const now = new Date();
    await utimes(path, now, now);
    await syncDirectory(path);
    return null;
  } catch (error) {
    const { code, message } = error as NodeJS.ErrnoException;
    return code === 'ENOSPC' || code === 'EDQUOT' || isOutOfDescriptors(error) ? null : message;
  }
}
