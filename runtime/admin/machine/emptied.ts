// A peer that was a member once, made fit to come into a cluster as a new one. It keeps how it is started
// and, unless it has left, who it is.

import type { Settings } from '../../peer/settings.ts';
import { eraseIdentity, eraseSecrets } from './erase.ts';
import { removePodsOrFail } from './remove-pods.ts';

/** What it held of the cluster that it left is of no use in any other, nor in that one. */
export function emptied(dir: string, settings: Settings): Settings {
  eraseSecrets(dir);
  if (needsNewIdentity(settings)) eraseIdentity(dir);
  return { ...settings, membership: 'none' };
}

/** Like `emptied`, but first removes the pods that the new peer would not recognise. */
export async function prepareToRejoin(dir: string, settings: Settings, log: (line: string) => void): Promise<Settings> {
  if (needsNewIdentity(settings)) await removePodsOrFail(dir, log);
  return emptied(dir, settings);
}

const needsNewIdentity = ({ membership }: Settings): boolean => membership === 'left' || membership === 'given-up';
