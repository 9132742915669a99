// Finds what `shoal restore --namespace` restores: a backup, or with `--before` perhaps a newer restore point.

import { rfc3339 } from '../../../cluster/objects/values/time.ts';
import type { PointSummary } from '../../../cluster/protocol/restore-points.ts';
import type { Client } from '../../../sdk/client.ts';
import { NoSuchBackup, openBackup } from '../../admin/backup/open.ts';
import type { OpenedBackup } from '../../admin/backup/open.ts';
import { fetchIdentity } from '../../admin/backup/origin.ts';
import {
  bringsBackClaims,
  hasClaim,
  pointBefore,
  sharesRepository,
  withPoint,
} from '../../admin/backup/point-choice.ts';
import { listPoints } from '../../admin/backup/points.ts';
import { computer } from '../../client/computer.ts';
import { openClient } from '../../client/requests.ts';
import { WrongCall } from '../terminal/arguments.ts';
import { scheduledRepository } from '../volume/volume-restore.ts';
import { claimNames } from './data-restore.ts';
import type { NamespaceRestoreFlags } from './namespace-restore.ts';
import { describePoints } from '../../admin/backup/point-restore.ts';

/**
 * Finds the backup or restore point to restore from. A restore point holds no API objects, so it is returned without a
 * backup only for a restore into the same namespace, and only if no backup can bring back a claim that it needs.
 */
export async function findSource(
  client: Client,
  file: string | undefined,
  flags: NamespaceRestoreFlags,
): Promise<OpenedBackup | PointSummary> {
  const { namespace, before, keyFile, as: target = namespace } = flags;
  const isElsewhere = (file ?? flags.repository ?? flags.fromCluster) !== undefined;
  if (before === undefined || isElsewhere || flags.volumes === false) return open(file, flags);
  const { points } = await listPoints({ client, namespace });
  if (target !== namespace) return openWithPoint(points, before, flags);

  if (keyFile === undefined) {
    computer().console.log('Without --key-file, only restore points are considered, and no backups.');
    const point = pointBefore(points, before, null);
    if (point !== undefined) return point;
    throw new Error(`no restore point is from before ${rfc3339(before)}.\n${describePoints(namespace, points)}`);
  }
  try {
    const opened = await open(undefined, flags);
    const point = pointBefore(points, before, opened);
    if (point === undefined) return opened;
    const isLacking = bringsBackClaims(opened, namespace, point, await claimNames(client, namespace));
    return isLacking && flags.only === undefined ? combined(opened, namespace, point) : point;
  } catch (error) {
    const point = pointBefore(points, before, null);
    if (error instanceof NoSuchBackup && point !== undefined) return point;
    throw error;
  }
}

async function openWithPoint(
  points: readonly PointSummary[],
  beforeMs: number,
  flags: NamespaceRestoreFlags,
): Promise<OpenedBackup> {
  const opened = await open(undefined, flags);
  const point = pointBefore(points, beforeMs, opened);
  return point !== undefined && sharesRepository(point, opened) ? combined(opened, flags.namespace, point) : opened;
}

function combined(opened: OpenedBackup, namespace: string, point: PointSummary): OpenedBackup {
  for (const claim of point.claims.filter((each) => !hasClaim(opened, namespace, each)))
    computer().console.error(`warning: ${claim} is not restored, because it is newer than the backup's objects`);
  return withPoint(opened, namespace, point);
}

async function open(file: string | undefined, flags: NamespaceRestoreFlags): Promise<OpenedBackup> {
  const { keyFile, namespace } = flags;
  if (keyFile === undefined) throw new WrongCall("required option '--key-file <file>' not specified");
  const client = openClient(flags);
  const repository = flags.repository ?? (file === undefined ? await scheduledRepository(client) : undefined);
  return openBackup(file, { ...flags, keyFile, repository }, { own: await fetchIdentity(client), namespace });
}
