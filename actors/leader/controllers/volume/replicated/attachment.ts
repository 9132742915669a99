// Decides on which node a replicated volume is mounted, and for which pods. An attachment never moves: it ends, which
// starts a new epoch, and a later review makes the next one.

import { replicatedLimits } from '../../../../../cluster/limits/replicated-volumes.ts';
import { inSyncSet, isOpen } from '../../../../../cluster/objects/records/volumes/replicated-volume.ts';
import type { Attachment, VolumeRecord } from '../../../../../cluster/objects/records/volumes/replicated-volume.ts';
import { failuresOf } from './facts.ts';
import type { VolumeFacts, VolumeUser } from './facts.ts';
import { changesJournal, journalFields } from './data-journal.ts';
import { awaitsRemount, hasRoomForRequest } from './growth.ts';
import { initialWriteMode } from './write-mode.ts';
import { shutdownLimits } from '../../../../../cluster/limits/shutdown.ts';

export function reviewAttachment(record: VolumeRecord, facts: VolumeFacts): VolumeRecord {
  const { attachment } = record;
  if (attachment === null)
    return canGrow(record, facts) ? { ...record, sizeBytes: facts.requestedBytes } : attach(record, facts);
  const state = attachment.report?.state;
  const hasFullSize = attachment.hasGrown !== true || attachment.report?.grownBytes === record.sizeBytes;
  const isFormatted = (state === 'mounted' && hasFullSize) || (state === 'formatted' && record.formattedBytes === 0);
  const next = isFormatted ? { ...record, formattedBytes: record.sizeBytes } : record;
  const isRemountDue = (): boolean =>
    awaitsRemount(record) || (facts.growsMounted !== true && canGrow(record, facts)) || changesJournal(record, facts);
  const current = { ...attachment, pods: podsOf(attachment, facts, isRemountDue) };
  return { ...next, attachment: hasEnded(record, current, facts) ? null : current };
}

/** Damage outlasts the attachment that has found it, so that the next one checks the file system, on whichever node. */
export function withDamage(record: VolumeRecord): VolumeRecord {
  const report = record.attachment?.report;
  if (report?.isDamaged === true) return { ...record, damage: report.message };
  return report?.state === 'mounted' && (record.damage || record.repair)
    ? { ...record, damage: null, repair: null }
    : record;
}

const canGrow = (record: VolumeRecord, facts: VolumeFacts): boolean =>
  hasRoomForRequest(record, facts) && facts.isCopyingPoint?.() !== true;

function attach(record: VolumeRecord, facts: VolumeFacts): VolumeRecord {
  const users = facts.users.filter(({ isTerminating }) => !isTerminating),
    node = users[0]?.node;
  if (node === undefined || facts.node(node).presence !== 'up' || facts.isDeleted || record.unconfirmed) return record;
  if (facts.node(node).isShuttingDown === true) return record;
  const serial = record.serial + 1,
    pods = users.filter((user) => user.node === node).map(({ uid }) => uid);
  const journal = journalFields(record, facts);
  return {
    ...record,
    ...journal.record,
    serial,
    attachment: {
      id: `a${serial}-${facts.suffix()}`,
      node,
      pods,
      report: null,
      ...initialWriteMode(record, facts, journal.attachment?.skipsDataJournal === true),
      hasLastingSnapshots: true,
      ...(facts.growsMounted && { canGrow: true }),
      ...journal.attachment,
    },
    // An epoch that has had no attachment has had no writer either, so it can serve this one.
    identical: record.identical && !isOpen(record),
  };
}

/**
 * Pods join only while an earlier one remains, so that the node never unmounts under a pod that it has been given.
 * A volume changes its journal only while it is unmounted, and on some kernels its size too. So a pod that waits for
 * another anyway then waits for the next attachment.
 */
function podsOf(
  { node, pods, isRemounting }: Attachment,
  facts: VolumeFacts,
  isRemountDue: () => boolean,
): readonly string[] {
  const here = facts.users.filter((user) => user.node === node);
  if (!here.some(({ uid }) => pods.includes(uid))) return [];
  const mayJoin = ({ isTerminating, waitsFor = [] }: VolumeUser): boolean =>
    !isTerminating && !isRemounting && !(waitsFor.length > 0 && isRemountDue());
  return here.filter((user) => pods.includes(user.uid) || mayJoin(user)).map(({ uid }) => uid);
}

function hasEnded(record: VolumeRecord, { id, node, pods, report }: Attachment, facts: VolumeFacts): boolean {
  if (report?.state === 'released') return true;
  if (report?.state === 'failed') return facts.hasWaited(`${id} failed`, replicatedLimits.replaceAfterMs);
  // The new epoch stops the node's writes, but only the end of its lease stops its reads.
  if (pods.length > 0 || facts.isLeased(node)) return false;
  const { presence, isShuttingDown = false } = facts.node(node);
  if (facts.isDeleted) return true;
  if (isShuttingDown)
    return record.phase === 'blocked' || facts.hasWaited(`${id} shutting down`, shutdownLimits.unmountMs);
  if (presence !== 'up') return true;
  // Taking it by force loses what the pods wrote without syncing, and is seldom of use while writes wait.
  const isUseful = facts.users.length > 0 && (isOpen(record) || holdsBackCopy(record));
  return isUseful && facts.hasWaited(`${id} releasing`, replicatedLimits.releaseTimeoutMs);
}

/**
 * A copy that has restarted under the attachment doesn't become the primary while another can. If it keeps failing, that
 * other one may be cut off, and only the end of the attachment gives it its turn.
 */
const holdsBackCopy = (record: VolumeRecord): boolean =>
  inSyncSet(record).some((copy) => copy.restarted && failuresOf(copy) >= 2);
