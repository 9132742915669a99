// A node's part in growing a mounted volume: it notices that the file system is filling, reserves space for its copy,
// and grows the file system once the copies have grown.

import { replicatedLimits } from '../../../cluster/limits/replicated-volumes.ts';
import { targetBytes } from '../../../cluster/objects/records/volumes/replicated-volume.ts';
import type { AttachmentReport, VolumeRecord } from '../../../cluster/objects/records/volumes/replicated-volume.ts';
import type { VolumeUse } from '../../../cluster/objects/records/volumes/volume-use.ts';
import { attachmentHere, copyHere } from './view.ts';
import type { Memory, Task, View } from './view.ts';

export const growthTasks = (view: View): readonly Task[] => [...reserveTasks(view), ...growTasks(view)];

/** The size for which this node has reserved its copy's space, or 0. */
export const reservedBytesOf = (view: View): number =>
  view.memory.reserved?.copy === copyHere(view)?.id ? (view.memory.reserved?.bytes ?? 0) : 0;

/** Also gives back the space of a growth that was called off. */
function reserveTasks(view: View): readonly Task[] {
  const { record, status } = view;
  const copy = copyHere(view);
  if (record === null || copy === undefined || status.store?.copy !== copy.id) return [];
  const bytes = targetBytes(record);
  const reservedBytes = reservedBytesOf(view);
  const isDue = record.reservingBytes ? reservedBytes !== bytes : reservedBytes > bytes;
  if (!isDue) return [];
  return [
    {
      key: 'reserve',
      command: { call: 'reserve', sizeBytes: bytes },
      done: (now, { ok }) => ({ ...now, reserved: ok ? { copy: copy.id, bytes } : undefined }),
    },
  ];
}

function growTasks(view: View): readonly Task[] {
  const { record, status } = view;
  const { device } = view.memory;
  const attachment = attachmentHere(view);
  if (record === null || attachment?.hasGrown !== true || attachment.pods.length === 0) return [];
  const { sizeBytes, formattedBytes, epoch } = record;
  if (formattedBytes === sizeBytes || device.grownBytes === sizeBytes || device.growthRefusal !== undefined) return [];
  // A new size starts a new epoch, so only this epoch's writer is sure to have it.
  if (device.state !== 'mounted' || status.writer?.epoch !== epoch) return [];
  return [
    {
      key: `grow ${attachment.id}`,
      command: { call: 'grow', sizeBytes },
      done(now, reply) {
        if (now.device.attachment !== attachment.id) return now;
        if (reply.ok) return { ...now, device: { ...now.device, grownBytes: sizeBytes } };
        return reply.reason === 'refused' ? { ...now, device: { ...now.device, growthRefusal: reply.message } } : now;
      },
    },
  ];
}

/** Notes how full the file system is, and how fast it fills. */
export function withFillObserved(view: View): Memory {
  const { record, memory, status, nowMs, isRestoring = false } = view;
  const use = status.front?.use;
  if (record === null || attachmentHere(view) === null || use === undefined) return memory;
  const known = memory.device.fill?.sizeBytes === record.formattedBytes ? memory.device.fill : undefined;
  if (known !== undefined && nowMs - known.atMs < replicatedLimits.fillRateMsMin) return memory;
  // A restore is fast, but ends with what has fitted before. Growing for it would take room from the next claim's restore.
  const hasRate = known !== undefined && !known.isRestoring && !isRestoring;
  const bytesPerMs = hasRate ? (use.usedBytes - known.usedBytes) / (nowMs - known.atMs) : 0;
  const fillingUntilMs = isFilling(use, bytesPerMs)
    ? nowMs + replicatedLimits.fillingMsMin
    : (known?.fillingUntilMs ?? 0);
  const fill = { sizeBytes: record.formattedBytes, usedBytes: use.usedBytes, atMs: nowMs, fillingUntilMs, isRestoring };
  return { ...memory, device: { ...memory.device, fill } };
}

const spaceShare = ({ usedBytes, availableBytes }: VolumeUse): number => usedBytes / (usedBytes + availableBytes);

/** Of its space or its inodes, whichever is fuller. */
function usedShare(use: VolumeUse): number {
  const { inodesUsed = 0, inodesFree = 1 } = use;
  return Math.max(spaceShare(use), inodesUsed / (inodesUsed + inodesFree));
}

function isFilling(use: VolumeUse, bytesPerMs: number): boolean {
  const { fillingShare, fillingFastShare, fillingFastMs } = replicatedLimits;
  if (usedShare(use) >= fillingShare) return true;
  return spaceShare(use) >= fillingFastShare && bytesPerMs * fillingFastMs >= use.availableBytes;
}

const isNearlyFull = (use: VolumeUse): boolean =>
  usedShare(use) >= replicatedLimits.nearlyFullShare || use.availableBytes < replicatedLimits.nearlyFullBytes;

export function growthReport(
  { memory, status, nowMs }: View,
  { sizeBytes, formattedBytes }: VolumeRecord,
): Pick<AttachmentReport, 'isFilling' | 'isNearlyFull' | 'grownBytes' | 'growthRefusal'> {
  const { fill, grownBytes, growthRefusal } = memory.device;
  const use = status.front?.use;
  // What was measured before the file system reached the copies' size must not make them grow again.
  const isCurrent = formattedBytes === sizeBytes && fill?.sizeBytes === sizeBytes;
  return {
    ...(isCurrent && nowMs < fill.fillingUntilMs && { isFilling: true }),
    ...(grownBytes !== undefined && { grownBytes }),
    ...(growthRefusal !== undefined && { growthRefusal, ...(use && isNearlyFull(use) && { isNearlyFull: true }) }),
  };
}
