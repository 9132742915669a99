// The leader's part in the copies' tables of hashes: it names them, and acts on what a resync finds with them.

import { replicatedLimits } from '../../../../../cluster/limits/replicated-volumes.ts';
import { copyOn, writeSet } from '../../../../../cluster/objects/records/volumes/replicated-volume.ts';
import type {
  Copy,
  Mismatch,
  Transfer,
  VolumeRecord,
} from '../../../../../cluster/objects/records/volumes/replicated-volume.ts';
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

/** A resync sends no doubtful block until the record tells the owner so. A comparison then locates any damage. */
export function withMismatch(record: VolumeRecord, { node, mismatch }: Transfer, facts: VolumeFacts): VolumeRecord {
  if (mismatch === undefined) return record;
  const isDoubtful = mismatch.doubtfulBlocks > 0;
  const takesDoubtfulFrom = copyOn(record, record.primary)?.run ?? null;
  const scrubAtMs = Math.max(record.scrubAtMs ?? 0, facts.wallMs + replicatedLimits.noticeMsMin);
  const next = withCopies(record, (copy) => {
    if (copy.node === record.primary && mismatch.isDamaged) return { ...copy, suspect: 'damaged' };
    return copy.node === node && isDoubtful ? { ...copy, takesDoubtfulFrom } : copy;
  });
  return {
    ...next,
    ...(mismatch.isDamaged && { damagedBlocks: [] }),
    ...(isDoubtful && { overruled: noticeOf(record, node, mismatch), scrubAtMs }),
  };
}

function noticeOf({ primary }: VolumeRecord, node: string, { doubtfulBlocks, saved }: Mismatch): string {
  const doubt =
    `The copy on ${node} needs ${blocksText(doubtfulBlocks)} that may be damaged on ${primary}. ` +
    'Whatever no other copy can repair is copied as it is, so check your data';
  if (saved === undefined) return `${doubt}. Nothing of what ${node} held there was saved`;
  return `${doubt}. What ${node} held in ${saved.blocks} of them is saved on ${primary} in ${saved.directory}`;
}

const blocksText = (count: number): string => (count === 1 ? '1 block' : `${count} blocks`);
