// Removes what a former member's directory holds of its cluster. Volumes and settings stay.

import { eraseParts } from '../../host/ownership.ts';

export function eraseSecrets(dir: string): void {
  eraseParts(dir, ['secrets', 'images']);
}

/** A machine that joins again must be a new peer, or copies of its old key and kubeconfig would work again. */
export function eraseIdentity(dir: string): void {
  eraseParts(dir, ['identity']);
}
