// Keeps this release away from a cluster that still runs below the assumed feature level. A lone new peer could renew no
// lease there, so its fenced pods would stop. The level decides and not the version, because an upgrade may be held.

import { assumedLevel, previousRelease, thisRelease } from '../../../cluster/release.ts';
import { levelInStatus, OldCluster } from '../../client/old-cluster.ts';
import { openClient } from '../../client/requests.ts';
import { readSettings } from '../../peer/settings.ts';

/** `status` is null if no member answers. Then all may have been stopped, and this release opens their data. */
export function refuseOldCluster(status: object | null): void {
  const level = status === null ? undefined : levelInStatus(status);
  if (level !== undefined && level < assumedLevel) throw new OldCluster(oldClusterRefusal(String(level)));
}

/** Asks the member in `dir`, or the other members if it is stopped. A worker may not read the level. */
export async function refuseOldClusterOf(dir: string): Promise<void> {
  const settings = readSettings(dir);
  if (settings?.membership !== 'member' || settings.role === 'worker') return;
  const ask = async (): Promise<object> => openClient({ dir }).json('GET', '/shoal/v1/status');
  refuseOldCluster(await ask().catch(() => null));
}

/** The Debian package prints it too. */
export function oldClusterRefusal(level: string): string {
  const [previous, current] = [previousRelease.version, thisRelease.version];
  return [
    `nothing was changed: the cluster runs at feature level ${level}, and peers of ${current} need level ${assumedLevel}. Choose a way:`,
    `  1. With no outage: upgrade to ${previous} with that release's command, run its 'shoal upgrade finish', and try again.`,
    `  2. With a pause of the API, and no rollback: take a backup, run 'systemctl stop shoal' on every node, install ${current} on each, and start them.`,
    `  3. On empty machines: restore a backup with ${current}.`,
    'See docs/operating/upgrading-old-releases.md.',
  ].join('\n');
}
