// Decides when a replicated volume grows, and to what size.
//
// A copy that can't reach the record's size fails, and no size is ever taken back. So while the volume is mounted, its
// members first reserve the space. The new size then starts an epoch, after which the attachment's node grows the file
// system. An unmounted volume takes the size at once, and its file system grows at the next mount.

import { replicatedLimits } from '../../../../../cluster/limits/replicated-volumes.ts';
import { inSyncSet, isOpen, writeSet } from '../../../../../cluster/objects/records/volumes/replicated-volume.ts';
import type { Attachment, VolumeRecord } from '../../../../../cluster/objects/records/volumes/replicated-volume.ts';
import type { VolumeFacts } from './facts.ts';

export function reviewGrowth(record: VolumeRecord, facts: VolumeFacts): VolumeRecord {
  const { attachment, reservingBytes } = record;
  if (attachment === null || !isReadyToGrow(record, attachment, facts)) return withoutReservation(record);
  if (!reservingBytes) {
    const wantedBytes = hasRoomForRequest(record, facts) ? facts.requestedBytes : automaticSize(record, facts);
    return wantedBytes > record.sizeBytes && isOpen(record) ? { ...record, reservingBytes: wantedBytes } : record;
  }
  const isWanted = reservingBytes <= facts.requestedBytes || facts.autoGrowBytesMax !== undefined;
  if (!isWanted || facts.hasWaited(`reserving ${reservingBytes}`, replicatedLimits.reserveTimeoutMs))
    return withoutReservation(record);
  const isReserved = isOpen(record) && writeSet(record).every(({ report }) => report?.reservedBytes === reservingBytes);
  // The next epoch needs the peers of all these nodes, and writes wait for it.
  const areUp = [attachment, ...writeSet(record)].every(({ node }) => facts.node(node).presence === 'up');
  if (!isReserved || !areUp) return record;
  return { ...record, sizeBytes: reservingBytes, reservingBytes: null, attachment: { ...attachment, hasGrown: true } };
}

const withoutReservation = (record: VolumeRecord): VolumeRecord =>
  record.reservingBytes ? { ...record, reservingBytes: null } : record;

/** Growing ends a snapshot, which would lose a restore point for good. */
const isReadyToGrow = (record: VolumeRecord, { report, pods }: Attachment, facts: VolumeFacts): boolean =>
  facts.growsMounted === true &&
  report?.state === 'mounted' &&
  pods.length > 0 &&
  record.formattedBytes === record.sizeBytes &&
  facts.isCopyingPoint?.() !== true;

/** The nodes that lack the space for the requested size. */
export const nodesTooFull = (record: VolumeRecord, facts: VolumeFacts): readonly string[] =>
  inSyncSet(record)
    .map(({ node }) => node)
    .filter((node) => facts.node(node).freeBytes() < facts.requestedBytes - record.sizeBytes);

export const hasRoomForRequest = (record: VolumeRecord, facts: VolumeFacts): boolean =>
  facts.requestedBytes > record.sizeBytes && nodesTooFull(record, facts).length === 0;

/** A size that a volume may not exceed when it grows by itself. `node` is null for its namespace's quotas. */
export interface GrowthBound {
  readonly node: string | null;
  readonly bytes: number;
}

/** Null unless the volume is filling, and may grow by itself. */
export function tightestBound(record: VolumeRecord, facts: VolumeFacts): GrowthBound | null {
  if (facts.autoGrowBytesMax === undefined || record.attachment?.report?.isFilling !== true) return null;
  const { growthSpareShare, growthSpareBytesMin } = replicatedLimits;
  const ofDisks = record.copies
    .filter(({ node, inSync }) => inSync || facts.node(node).engine === 'present')
    .map(({ node }) => {
      const roomBytes = record.sizeBytes + facts.node(node).freeBytes();
      return { node, bytes: Math.min(roomBytes / (1 + growthSpareShare), roomBytes - growthSpareBytesMin) };
    });
  const ofQuotas: GrowthBound = { node: null, bytes: facts.autoGrowBytesMax() };
  return ofDisks.reduce((tightest, bound) => (bound.bytes < tightest.bytes ? bound : tightest), ofQuotas);
}

/** The present size if it needn't grow, or can't. */
export function automaticSize(record: VolumeRecord, facts: VolumeFacts): number {
  const { sizeBytes } = record;
  const { sizeStepBytes, growthShareMin } = replicatedLimits;
  const bytes = Math.min(2 * sizeBytes, tightestBound(record, facts)?.bytes ?? 0);
  return bytes < sizeBytes * (1 + growthShareMin) ? sizeBytes : Math.floor(bytes / sizeStepBytes) * sizeStepBytes;
}

/** Whether the copies have grown, and only a new mount can grow the file system. */
export const awaitsRemount = ({ attachment, formattedBytes, sizeBytes }: VolumeRecord): boolean =>
  formattedBytes < sizeBytes && attachment?.report?.growthRefusal !== undefined;

/** Marks the attachment whose pods must restart. The controller stops them in the same write. */
export function reviewRemount(record: VolumeRecord, facts: VolumeFacts): VolumeRecord {
  const { attachment } = record;
  if (attachment === null || attachment.isRemounting || attachment.pods.length === 0) return record;
  if (!awaitsRemount(record) || !isOpen(record) || facts.mayRestartPods?.() !== true) return record;
  // A database that has no room for its next log file removes the part that fitted and exits, short of nearly full.
  const isNeeded =
    facts.requestedBytes > record.formattedBytes ||
    attachment.report?.isNearlyFull === true ||
    facts.hasCrashingPod?.() === true;
  return isNeeded ? { ...record, attachment: { ...attachment, isRemounting: true } } : record;
}
