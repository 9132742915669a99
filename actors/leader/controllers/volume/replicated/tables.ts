// The leader's part in the copies' tables of hashes: it names them, and acts on what a resync finds with them.

import { replicatedLimits } from '../../../../../cluster/limits/replicated-volumes.ts';
import { copyOn, writeSet } from '../../../../../cluster/objects/records/volumes/replicated-volume.ts';
import type {
  Copy,
  Mismatch,
  Transfer,
  VolumeRecord,
} from '../../../../../cluster/objects/records/volumes/replicated-volume.ts';
import { staleHolders, withDoubt } from '../../../../../cluster/objects/records/volumes/volume-doubt.ts';
import { withCopies } from './facts.ts';
import type { VolumeFacts } from './facts.ts';
import { withoutAgreement } from './unreadable.ts';

/** Tables start with an epoch, so that all of its copies publish their hashes in the same form. */
export const lacksTables = (record: VolumeRecord, facts: VolumeFacts): boolean =>
  facts.keepsHashes === true && record.repairsBlocks === true && record.tables === undefined;

/** For a copy whose disk is not in the state in which the record left it. Its table no longer counts. */
export function asRolledBack(record: VolumeRecord, copy: Copy): Copy {
  return { ...withoutAgreement(copy), ...(record.tables !== undefined && { rollbacks: (copy.rollbacks ?? 0) + 1 }) };
}

/**
 * A copy whose store has kept running gets what it has missed unchecked. If the members have had time to make entries
 * for that, it may take over damage that they can still prove. After a power cut, that damage would have a majority.
 */
export function withLongAbsences(record: VolumeRecord, facts: VolumeFacts): VolumeRecord {
  if (record.tables === undefined || writeSet(record).length < 2) return record;
  const hasMissedEntries = ({ id, inSync, base, caughtUp }: Copy): boolean =>
    !inSync && (base ?? caughtUp) !== null && facts.hasWaited(`${id} is behind`, replicatedLimits.tableRefreshMs);
  return withCopies(record, (copy) => (hasMissedEntries(copy) ? { ...copy, needsComparison: true } : copy));
}

export const withDoubtsKept = (record: VolumeRecord, facts: VolumeFacts): VolumeRecord =>
  facts.keepsDoubts === true && record.keepsDoubts !== true ? { ...record, keepsDoubts: true } : record;

/** A resync sends no doubtful block until the record tells the owner so. A comparison then locates any damage. */
export function withMismatch(record: VolumeRecord, transfer: Transfer, facts: VolumeFacts): VolumeRecord {
  const { node, mismatch } = transfer;
  if (mismatch === undefined) return record;
  const isDoubtful = mismatch.doubtfulBlocks > 0;
  const takesDoubtfulFrom = copyOn(record, record.primary)?.run ?? null;
  const marked = withCopies(record, (copy) => {
    if (copy.node === record.primary && mismatch.isDamaged) return { ...copy, suspect: 'damaged' };
    return copy.node === node && isDoubtful ? { ...copy, takesDoubtfulFrom } : copy;
  });
  const next = { ...marked, ...(mismatch.isDamaged && { damagedBlocks: [] }) };
  if (!isDoubtful) return next;
  const wasTold = Boolean(copyOn(record, node)?.takesDoubtfulFrom);
  if (record.keepsDoubts === true) return withDoubtOfResync(next, transfer, mismatch, wasTold);
  const scrubAtMs = Math.max(record.scrubAtMs ?? 0, facts.wallMs + replicatedLimits.noticeMsMin);
  return { ...next, overruled: noticeOf(record, node, mismatch), scrubAtMs };
}

/** A resync that has succeeded has nothing left to save on its target. It may have found damage only afterwards. */
function withDoubtOfResync(
  record: VolumeRecord,
  transfer: Transfer,
  mismatch: Mismatch,
  wasTold: boolean,
): VolumeRecord {
  const { blocks = [], held = 0 } = mismatch.listed ?? {};
  const isSynced = transfer.outcome === 'synced';
  // The owner has dismissed the doubt while the blocks were being sent.
  if (isSynced && wasTold && !record.doubt && !mismatch.isDamaged) return record;
  const suspects = record.primary === null ? [] : [record.primary];
  const doubt = { cause: 'resync', suspects, total: mismatch.doubtfulBlocks } as const;
  const target = isSynced ? [] : record.copies.filter(({ node }) => node === transfer.node);
  const next = withDoubt(record, { ...doubt, blocks: blocks.slice(0, held), holders: target });
  return withDoubt(next, { ...doubt, blocks, holders: staleHolders(record) });
}

function noticeOf({ primary }: VolumeRecord, node: string, { doubtfulBlocks, saved }: Mismatch): string {
  const doubt =
    `The copy on ${node} needs ${blocksText(doubtfulBlocks)} that may be damaged on ${primary}. ` +
    'Whatever no other copy can repair is copied as it is, so check your data';
  if (saved === undefined) return `${doubt}. Nothing of what ${node} held there was saved`;
  return `${doubt}. What ${node} held in ${saved.blocks} of them is saved on ${primary} in ${saved.directory}`;
}

const blocksText = (count: number): string => (count === 1 ? '1 block' : `${count} blocks`);
