// The default data directory.

import { join } from 'node:path';

/** Where a peer lives unless told otherwise. */
export function defaultDir(): string {
  if (process.getuid?.() === 0) return '/var/lib/shoal';
  return join(process.env['HOME'] ?? '.', '.shoal');
}
