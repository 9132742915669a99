// Resyncs copies outside the write set while writes go on. Each pass copies what changed during the previous one,
// until little enough is left for a new epoch to copy.

import { replicatedLimits } from '../../../../../cluster/limits/replicated-volumes.ts';
import {
  copyOn,
  isChecked,
  isOpen,
  passMark,
  writeSet,
} from '../../../../../cluster/objects/records/volumes/replicated-volume.ts';
import type { Copy, Session, VolumeRecord } from '../../../../../cluster/objects/records/volumes/replicated-volume.ts';
import { hasBadSectors } from '../../../../../cluster/objects/records/volumes/unreadable-blocks.ts';
import { mustSave, withoutSaveOrder } from '../../../../../cluster/objects/records/volumes/volume-doubt.ts';
import { sharedCheckpoint } from './epochs.ts';
import { failuresOf, isUsable, rankedBy, withCopies } from './facts.ts';
import type { VolumeFacts } from './facts.ts';
import { transferTo } from './reports.ts';
import { afterFullResync } from './unreadable.ts';

/** Takes in the passes that have finished. */
export function advanceLearners(record: VolumeRecord, facts: VolumeFacts): VolumeRecord {
  const serial = record.serial + 1;
  let isNamed = false;
  const next = withCopies(record, (copy) => {
    if (copy.role !== 'learner') return copy;
    if (!isUsable(copy, facts)) return { ...copy, role: 'idle', session: null };
    const transfer = transferTo(record, copy);
    if (copy.session === null || transfer?.outcome !== 'synced') return copy;
    const pass = copy.session.pass + 1;
    const isReady =
      transfer.bytes <= replicatedLimits.checkpointBytes ||
      pass >= replicatedLimits.learnerPassesMax ||
      !isOpen(record);
    isNamed ||= !isReady;
    return {
      ...withoutSaveOrder(copy.session.resync === 'hashes' ? afterFullResync(copy, transfer.rewrittenBlocks) : copy),
      ...(isChecked(record) && { suspect: suspicionAfter(record, copy) }),
      ...(copy.takesDoubtfulFrom && { takesDoubtfulFrom: null }),
      ...(copy.doubted && { doubted: null }),
      caughtUp: passMark(copy.session),
      session: isReady ? null : sessionOf(record, copy, serial, 'caughtUp', pass),
    };
  });
  return isNamed ? { ...next, serial } : next;
}

/** A resync by hashes replaces all that the copy had, whether good or bad, by what the primary has. */
function suspicionAfter(record: VolumeRecord, { session, suspect = null }: Copy): NonNullable<Copy['suspect']> | null {
  if (session?.resync !== 'hashes') return suspect;
  return copyOn(record, record.primary)?.suspect ? 'copied' : null;
}

export function startLearners(record: VolumeRecord, facts: VolumeFacts): VolumeRecord {
  const primary = copyOn(record, record.primary);
  if (primary === undefined || !isUsable(primary, facts) || !(isOpen(record) || record.phase === 'blocked'))
    return record;
  const serial = record.serial + 1;
  // An in-sync copy keeps its contents for the vote.
  const mayLearn = (copy: Copy): boolean => copy.role === 'idle' && !(copy.inSync && isChecked(record));
  const ready = record.copies.filter(
    (copy) => mayLearn(copy) && isUsable(copy, facts) && hasTurn(record, primary, copy, facts),
  );
  const chosen = record.acceptedLoss?.length ? fewestLearners(record, ready) : ready;
  const starting = chosen.filter((copy) => !mustSave(copy));
  if (starting.length === 0) return record;
  const next = withCopies(record, (copy) => {
    if (!starting.includes(copy)) return copy;
    const resync = firstResync(primary, copy);
    // Otherwise a damaged block of the primary would reach the learner, and outvote the good one.
    const breaksTie = isChecked(record) && resync === 'hashes' && writeSet(record).length > 1;
    const session = { ...sessionOf(record, copy, serial, resync, 0), ...(breaksTie && { isWitness: true }) };
    return { ...copy, role: 'learner', session };
  });
  return { ...next, serial };
}

/** One copy may keep a block that was given up while another gets zeros, so the most recent one settles that first. */
function fewestLearners(record: VolumeRecord, ready: readonly Copy[]): readonly Copy[] {
  const needed = Math.max(1, record.requiredCopies - writeSet(record).length);
  const learning = record.copies.filter(({ role }) => role === 'learner').length;
  return rankedBy(ready, ({ lastMark }) => [-lastMark]).slice(0, Math.max(0, needed - learning));
}

function firstResync(primary: Copy, copy: Copy): Session['resync'] {
  // A copy whose repair keeps failing must prove that it can read all of its blocks before it holds up writes again.
  if (hasBadSectors(copy) && failuresOf(copy) >= 2) return 'hashes';
  return copy.caughtUp === null ? (sharedCheckpoint(primary, copy) ?? 'hashes') : 'caughtUp';
}

/** The position tells apart the sessions that one review starts. */
const sessionOf = (
  record: VolumeRecord,
  copy: Copy,
  serial: number,
  resync: Session['resync'],
  pass: number,
): Session => ({ export: `e${record.epoch}-${serial}-${record.copies.indexOf(copy)}`, resync, pass });

function hasTurn(record: VolumeRecord, primary: Copy, copy: Copy, facts: VolumeFacts): boolean {
  if (record.phase === 'blocked') return true;
  if ([primary, copy].every(({ node }) => facts.rebuildsOn(node) < replicatedLimits.rebuildsPerNodeMax)) return true;
  facts.reviewAfter(replicatedLimits.turnCheckMs);
  return false;
}
