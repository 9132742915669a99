// Waits for a frozen file system. A synchronous write to one would block the event loop, and with it the whole peer.
// Each asynchronous one would hold an I/O thread.

import { statSync } from 'node:fs';
import { unlink } from 'node:fs/promises';
import { join } from 'node:path';
import { existingAncestor } from './existing-ancestor.ts';

/** By device, so that a frozen file system holds only one of Node's four I/O threads. */
const probes = new Map<number, Promise<unknown>>();

/**
 * Resolves when the file systems of these directories accept writes, and never rejects. Calls for the same directories
 * resolve in order. Write right afterwards, since a freeze that begins in between still blocks.
 */
export async function thawed(...dirs: readonly string[]): Promise<void> {
  await Promise.allSettled(dirs.map(probe));
}

async function probe(dir: string): Promise<void> {
  const existing = existingAncestor(dir);
  const { dev } = statSync(existing);
  // The kernel waits for the thaw before it finds that there is no such file.
  const pending = probes.get(dev) ?? unlink(join(existing, '.shoal-no-such-file')).finally(() => probes.delete(dev));
  probes.set(dev, pending);
  await pending;
}
