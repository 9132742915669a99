// Removes what a former member's directory holds of its cluster. Volumes and settings stay.

import { rmSync } from 'node:fs';
import { join } from 'node:path';

/** The log goes before its key, so that an interruption never leaves a log that can't be opened. */
export function eraseSecrets(dir: string): void {
  for (const name of ['tls', 'kubeconfig', 'kubeconfig.new', 'log', 'disk.key']) {
    rmSync(join(dir, name), { recursive: true, force: true });
  }
}

/** A machine that joins again must be a new peer, or copies of its old key and kubeconfig would work again. */
export function eraseIdentity(dir: string): void {
  rmSync(join(dir, 'identity.key'), { force: true });
}
