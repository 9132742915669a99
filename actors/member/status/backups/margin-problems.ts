// Warns while backups still work, if a claim's pause or the room for its snapshot nears its limit.

import { replicatedLimits } from '../../../../cluster/limits/replicated-volumes.ts';
import { claimKey, localVolumeOf, volumeSize } from '../../../../cluster/objects/kinds/storage.ts';
import type { PersistentVolume, PersistentVolumeClaim } from '../../../../cluster/objects/kinds/storage.ts';
import { quantityValue } from '../../../../cluster/objects/quantity.ts';
import { isPauseTight, isRoomTight } from '../../../../cluster/objects/records/backups/backup-margins.ts';
import type { ClaimMargins } from '../../../../cluster/objects/records/backups/backup-margins.ts';
import { backupRecordKey } from '../../../../cluster/objects/records/backups/backup-record.ts';
import type { BackupRecord } from '../../../../cluster/objects/records/backups/backup-record.ts';
import { storageNodeKey } from '../../../../cluster/objects/records/volumes/replicated-volume.ts';
import type { StorageNode } from '../../../../cluster/objects/records/volumes/replicated-volume.ts';
import { bytesText } from '../../../../cluster/objects/values/amounts.ts';
import { goDuration } from '../../../../cluster/objects/values/time.ts';
import type { BackupStatus } from '../../../../cluster/protocol/backups.ts';
import { fateOf } from '../../../../cluster/state/backups/backup-claims.ts';
import { boundVolumeOf } from '../../../../cluster/state/backups/volume-tasks.ts';
import { serversIn, takesPods } from '../../../../cluster/state/nodes/servers.ts';
import { get } from '../../../../cluster/state/query.ts';
import type { State } from '../../../../cluster/state/state.ts';
import type { Problem } from '../../../peer/status.ts';

interface Subject {
  readonly claim: PersistentVolumeClaim;
  readonly volume: PersistentVolume;
  readonly margins: ClaimMargins;
}

export function marginProblems(state: State, statuses: readonly BackupStatus[]): Problem[] {
  const problems = statuses.flatMap(({ owner, last }) =>
    (last?.tight ?? []).flatMap((measured) => {
      const subject = subjectOf(state, measured, owner);
      return subject === null ? [] : [...ofPause(state, subject), ...ofRoom(subject)];
    }),
  );
  // Several schedules may have measured one claim.
  return [...new Map(problems.map((each) => [`${each.reason} ${each.subject}`, each])).values()];
}

/** Null once the claim is deleted, excluded or moved. A new --max-pause counts at once. */
function subjectOf(state: State, measured: ClaimMargins, owner: string | null): Subject | null {
  const [namespace, name = ''] = measured.claim.split('/');
  const claim = get<PersistentVolumeClaim>(state, claimKey(namespace, name));
  const volume = boundVolumeOf(state, claim);
  if (claim === null || volume?.metadata.name !== measured.volume) return null;
  if (fateOf(state, claim).fate === 'excluded') return null;
  const { pauseMsMax } = get<BackupRecord>(state, backupRecordKey(owner))?.schedule ?? measured;
  return { claim, volume, margins: { ...measured, pauseMsMax } };
}

function ofPause(state: State, subject: Subject): Problem[] {
  if (!isPauseTight(subject.margins)) return [];
  const { claim, pausedMs, pauseMsMax } = subject.margins;
  const sentences = [
    `The last backup paused the pods of ${claim} for ${goDuration(pausedMs)}, and backups fail at ${goDuration(pauseMsMax)}.`,
    'The usual cause is a large file that keeps changing, which is copied whole in the pause.',
    `Allow more with \`shoal backup schedule --max-pause ${Math.ceil((3 * pausedMs) / 1000)}s\`,`,
    "or keep the node's volumes on XFS or Btrfs, which clone files.",
    ...moveAdvice(state, subject),
  ];
  return [{ reason: 'BackupPauseLong', subject: `claim/${claim}`, message: sentences.join(' ') }];
}

/** Only if each copy's node has room for the volume and for a snapshot of it. */
function moveAdvice(state: State, { volume, margins }: Subject): string[] {
  const sizeBytes = quantityValue(volumeSize(volume)) ?? 0;
  if ((margins.room?.neededBytes ?? 0) > sizeBytes) return [];
  const servers = serversIn(state)
    .filter(takesPods)
    .map(({ metadata }) => metadata.name);
  // Nodes report only once the cluster uses replicated volumes. Until then, only the backup has measured a disk.
  const reportOf = (name: string): StorageNode | null => get<StorageNode>(state, storageNodeKey(name));
  const fitting = servers.filter((name) => {
    const report = reportOf(name);
    if (report !== null) return report.problem === null && report.freeBytes >= 2 * sizeBytes;
    return name !== margins.node || (margins.room?.spareBytes ?? 0) >= 2 * sizeBytes;
  });
  const isChecked = fitting.every((name) => name === margins.node || reportOf(name) !== null);
  const copies = Math.min(servers.length, replicatedLimits.copiesDefault);
  if (fitting.length < copies || !fitting.includes(margins.node)) return [];
  const where = copies === 1 ? `${margins.node}, where its one copy counts as degraded` : `each of ${copies} nodes`;
  return [
    `Or run \`shoal volume move ${margins.claim}\`: a replicated volume needs no pause, but it needs QEMU, writes more slowly,`,
    `and takes ${bytesText(sizeBytes)} on ${where}. The move restarts the pods.`,
    ...(isChecked ? [] : ["The other nodes' room was not checked."]),
  ];
}

function ofRoom({ volume, margins }: Subject): Problem[] {
  const { claim, node, room } = margins;
  if (room === undefined || !isRoomTight(margins)) return [];
  const consequence =
    localVolumeOf(volume) === null
      ? 'a backup slows its writes, and fails if much is written meanwhile'
      : 'its pods stay paused while their changes are uploaded, which can fail backups and restore points';
  const need =
    room.lacksInodes === true
      ? `more inodes than ${node} could spare`
      : `${bytesText(room.neededBytes)}, and ${node} could spare ${bytesText(room.spareBytes)}`;
  const message =
    `A snapshot of ${claim} needs ${need} at the last backup. Without that room, ${consequence}. ` +
    'Free some of that disk or enlarge it, then run `shoal backup schedule --now`.';
  return [{ reason: 'BackupRoomLow', subject: `claim/${claim}`, message }];
}
