// Removes a stopped peer from this machine.

import { existsSync, readdirSync, realpathSync } from 'node:fs';
import { basename, join } from 'node:path';
import { parts } from '../../host/data-layout.ts';
import type { Part } from '../../host/data-layout.ts';
import { eraseParts, holdsPeer, ownedIn } from '../../host/ownership.ts';
import { mountsWithin } from '../../storage/volumes/mounts.ts';
import { eraseIdentity, eraseSecrets } from './erase.ts';
import { removePods, removePodsOrFail } from './remove-pods.ts';
import { disableIoCost } from '../../host/sharing/io-cost.ts';

/** Deletes only what the peer created, and reports what it keeps. */
export async function removePeer(
  dir: string,
  deleteVolumes: boolean,
  report: (line: string) => void = console.log,
): Promise<void> {
  if (!holdsPeer(dir)) return;
  await removePodsOrFail(dir, report);
  if (disableIoCost(dir)) report("Restored the disk's io.cost settings.");
  const data: Part[] = deleteVolumes ? ['pods', 'volumes'] : ['pods'];
  for (const folder of data
    .flatMap((part) => ownedIn(dir, parts[part]))
    .filter(existsSync)
    .map((path) => realpathSync(path))) {
    // A disk mounted on the folder itself is the operator's, and stays.
    const mounted = (await mountsWithin(folder)).find((path) => path !== folder);
    if (mounted !== undefined) throw new Error(`${mounted} is still mounted; unmount it and try again`);
  }
  const kept = eraseParts(dir, [...data, 'secrets', 'images', 'process', 'settings', 'identity']);
  for (const path of kept) if (basename(path) !== 'lost+found') report(`Kept ${path}, which is not the peer's.`);
  const volumes = join(dir, 'volumes');
  if (!deleteVolumes && existsSync(volumes) && readdirSync(volumes).length > 0)
    report(`Kept the persistent volumes in ${volumes}.`);
}

export async function cleanUpAfterLeaving(dir: string, log: (line: string) => void): Promise<void> {
  eraseSecrets(dir);
  log(`erased the cluster's keys and state from ${dir}`);
  // Containers are found by the peer's identity, so it has to outlast them.
  if (await removePods(dir, log)) eraseIdentity(dir);
}
