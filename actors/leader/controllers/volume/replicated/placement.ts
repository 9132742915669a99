// Decides which nodes hold a volume's copies. It only ever removes a copy that is not in sync, and only while a copy
// that is in sync is at hand.

import { replicatedLimits } from '../../../../../cluster/limits/replicated-volumes.ts';
import {
  copyOn,
  inSyncSet,
  isOpen,
  newCopy,
  writeSet,
} from '../../../../../cluster/objects/records/volumes/replicated-volume.ts';
import type { Copy, VolumeRecord } from '../../../../../cluster/objects/records/volumes/replicated-volume.ts';
import { lostBlocks } from '../../../../../cluster/objects/records/volumes/unreadable-blocks.ts';
import { mustSave, withRetiredCopies } from '../../../../../cluster/objects/records/volumes/volume-doubt.ts';
import { isUsable, rankedBy } from './facts.ts';
import type { NodeFacts, VolumeFacts } from './facts.ts';
import { betterHome, crowdingOf, incomingCopy } from './spread.ts';

export function reviewPlacement(given: VolumeRecord, facts: VolumeFacts): VolumeRecord {
  let record = withRedundancy(given, facts);
  // Place no new copies while a salvage (a rebuild from one chosen copy) can still be undone, because undoing it
  // restores the volume's previous copies.
  if (record.beforeSalvage) return record;
  const lost = record.copies.filter((copy) => isLost(copy, facts));
  const isBlank = record.checkpoint === 0 && !record.unconfirmed;
  if (!isBlank && !inSyncSet(record).some((copy) => isUsable(copy, facts))) return record;
  record = retire(
    record,
    record.copies.filter((copy) => isDispensable(record, copy, lost.includes(copy), facts)),
  );
  const staying = record.copies
    .filter((copy) => !lost.includes(copy) && !facts.node(copy.node).isHandingOver)
    .map(({ node }) => node);
  // A copy that has often failed may work again. Beside enough in-sync copies, a new one would be retired at once.
  const isComplete = isOpen(record) && stayingInSync(record, facts).length >= record.wantedCopies;
  while (!isComplete && staying.length < record.wantedCopies) {
    const [node] = rankedNodes(record, staying, facts);
    if (node === undefined) break;
    staying.push(node.name);
    record = withNewCopy(record, node.name, isBlank, facts);
  }
  const better = isBlank ? undefined : betterHome(record, facts, () => rankedNodes(record, staying, facts));
  return better === undefined ? record : withNewCopy(record, better.name, false, facts);
}

export function retire(record: VolumeRecord, copies: readonly Copy[]): VolumeRecord {
  return { ...withRetiredCopies(record, copies), copies: record.copies.filter((copy) => !copies.includes(copy)) };
}

/** A new volume may start with fewer copies than its minimum, if the cluster has no more nodes that could hold one. */
export const initialRequirement = (minCopies: number, candidates: readonly NodeFacts[]): number =>
  Math.max(1, Math.min(minCopies, candidates.filter(({ engine }) => engine !== 'absent').length));

export const hasRoom = (node: NodeFacts, sizeBytes: number): boolean =>
  node.presence === 'up' && node.engine === 'present' && !node.isHandingOver && node.freeBytes() >= sizeBytes;

function withRedundancy(record: VolumeRecord, facts: VolumeFacts): VolumeRecord {
  const { copies, minCopies } = facts.redundancy;
  // An epoch that has begun can't take on more members.
  const reachable = record.phase === 'blocked' ? Infinity : Math.max(record.requiredCopies, writeSet(record).length);
  const requiredCopies =
    record.checkpoint === 0
      ? initialRequirement(Math.min(minCopies, reachable), facts.candidates())
      : Math.min(minCopies, Math.max(record.requiredCopies, isOpen(record) ? inSyncSet(record).length : 0));
  return { ...record, wantedCopies: copies, requiredCopies };
}

function isLost({ id, node, report, fault }: Copy, facts: VolumeFacts): boolean {
  const { presence } = facts.node(node);
  if (presence === 'gone' || report?.problem?.missing === true || (fault?.count ?? 0) >= replicatedLimits.faultsMax)
    return true;
  const isAway = presence !== 'up' || report === null || report.problem !== null;
  return isAway && facts.hasWaited(`${id} away`, replicatedLimits.rebuildAfterMs);
}

function isDispensable(record: VolumeRecord, copy: Copy, lost: boolean, facts: VolumeFacts): boolean {
  const { presence, isHandingOver } = facts.node(copy.node);
  const isEmpty = record.checkpoint === 0;
  if (copy.role === 'member' || (copy.inSync && !isEmpty)) return false;
  if (presence === 'gone' || copy.report?.problem?.missing === true) return true;
  if (copy.run === null && (presence === 'down' || copy.report?.problem)) {
    return facts.hasWaited(`${copy.id} not created`, replicatedLimits.createTimeoutMs);
  }
  if (!isOpen(record) || (!lost && copy === incomingCopy(record, facts))) return false;
  // It may hold the last good version of those blocks.
  if (lostBlocks(record).length > 0 || mustSave(copy)) return false;
  const counted = lost || isHandingOver ? inSyncSet(record) : stayingInSync(record, facts);
  return counted.length >= record.wantedCopies;
}

/** The in-sync copies that their nodes will keep. */
const stayingInSync = (record: VolumeRecord, facts: VolumeFacts): readonly Copy[] =>
  inSyncSet(record).filter(({ node }) => !facts.node(node).isHandingOver);

/**
 * Ranks nodes for a new copy: by least used failure domain, then the pod's node (for local reads), then most free
 * space.
 */
function rankedNodes(record: VolumeRecord, staying: readonly string[], facts: VolumeFacts): readonly NodeFacts[] {
  const others = staying.map((name) => facts.node(name));
  const home = record.attachment?.node ?? facts.selectedNode;
  const possible = facts
    .candidates()
    .filter(
      (node) =>
        copyOn(record, node.name) === undefined &&
        !record.retired.some((copy) => copy.node === node.name) &&
        hasRoom(node, record.sizeBytes) &&
        !others.some(
          (other) =>
            other.presence === 'up' && (other.cutFrom.includes(node.name) || node.cutFrom.includes(other.name)),
        ),
    );
  return rankedBy(possible, (node) => [...crowdingOf(node, others), node.name !== home, -node.freeBytes()]);
}

/** Until a writer has run, an empty copy holds all that was ever written. */
function withNewCopy(record: VolumeRecord, node: string, inSync: boolean, facts: VolumeFacts): VolumeRecord {
  const serial = record.serial + 1;
  const copy = newCopy(node, `${serial}-${facts.suffix()}`, inSync);
  return { ...record, serial, copies: [...record.copies, copy] };
}
