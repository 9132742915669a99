// A peer that was a member once, made fit to come into a cluster as a new one. It keeps how it is started
// and, unless it has left, who it is.

import type { Settings } from '../settings.ts';
import { eraseIdentity, eraseSecrets } from './erase.ts';

/** What it held of the cluster that it left is of no use in any other, nor in that one. */
export function emptied(dir: string, settings: Settings): Settings {
  eraseSecrets(dir);
  if (settings.membership === 'left' || settings.membership === 'given-up') eraseIdentity(dir);
  return { ...settings, membership: 'none' };
}
