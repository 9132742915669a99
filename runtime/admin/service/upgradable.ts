// Keeps this release away from a cluster that still runs below the assumed feature level. A lone new peer could renew no
// lease there, so its fenced pods would stop. The level decides and not the version, because an upgrade may be held.

import { existsSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { assumedLevel, previousRelease, thisRelease } from '../../../cluster/release.ts';
import { levelInStatus, OldCluster } from '../../client/old-cluster.ts';
import { workerKubeconfig } from '../../host/data-layout.ts';
import { runningPeer } from '../../host/pid.ts';
import { askMemberLevels } from './member-levels.ts';
import { releaseOfUnit } from './service-unit.ts';

/** `status` is null if no member answers. Then all may have been stopped, and this release opens their data. */
export function refuseOldCluster(status: object | null): void {
  const level = status === null ? undefined : levelInStatus(status);
  if (level !== undefined && level < assumedLevel) throw new OldCluster(oldClusterRefusal(level));
}

/** Lets an installation go on only if a member tells a level that is high enough, or if all peers are stopped. */
export async function refuseOldClusterOf(dir: string, unitPath: string): Promise<void> {
  // Installing the same release again must work in any state, because it is how a broken peer is mended.
  if (existsSync(unitPath) && releaseOfUnit(readFileSync(unitPath, 'utf8')) === thisRelease.version) return;
  const kubeconfig = [join(dir, 'kubeconfig'), workerKubeconfig(dir)].find((path) => existsSync(path));
  if (kubeconfig === undefined) return;

  const answers = await askMemberLevels(readFileSync(kubeconfig, 'utf8'));
  const levels = answers.filter((answer) => typeof answer === 'number');
  // A level never falls, so a member that tells a lower one is behind.
  const level = Math.max(...levels);
  if (level >= assumedLevel) return;
  if (levels.length > 0) throw new OldCluster(oldClusterRefusal(level));
  if (answers.includes('withheld')) {
    throw new OldCluster(
      `nothing was changed: no member runs ${thisRelease.version} yet, and older ones don't tell a worker whether ` +
        `the cluster has feature level ${assumedLevel}. Upgrade the members first, and then try again`,
    );
  }
  if (answers.includes('silent') || runningPeer(dir) !== null) {
    throw new Error(
      `nothing was changed: no member said whether the cluster has feature level ${assumedLevel}, which peers of ` +
        `${thisRelease.version} need. Try again when one answers, or run 'systemctl stop shoal' on every node first`,
    );
  }
}

function oldClusterRefusal(level: number): string {
  const [previous, current] = [previousRelease.version, thisRelease.version];
  return [
    `nothing was changed: the cluster runs at feature level ${level}, and peers of ${current} need level ${assumedLevel}. Choose a way:`,
    `  1. With no outage: upgrade to ${previous} with that release's command, run its 'shoal upgrade finish', and try again.`,
    `  2. With a pause of the API, and no rollback: take a backup, run 'systemctl stop shoal' on every node, install ${current} on each, and start them.`,
    `  3. On empty machines: restore a backup with ${current}.`,
    'See docs/operating/upgrading-old-releases.md.',
  ].join('\n');
}
