// Decides whether an attachment uses write-through. The choice determines how the file system is mounted, so
// write-through can't be turned on later. It can be turned off, because a node can re-enable write barriers on a
// mounted file system.
//
// With a round trip R and a disk flush F, write-through shortens each synced write from about 3R + 3F to R + F, but
// adds F to each request of a bulk write. Commits therefore always gain, and bulk writes lose the more, the longer F is.
// It is chosen unless F is well above R. So that an upgrade slows no bulk writes, a journaled volume from before feature
// level 11 keeps the earlier, narrow margin if the earlier rule last chose against write-through.

import { isServing, writeSet } from '../../../../../cluster/objects/records/volumes/replicated-volume.ts';
import type { Attachment, VolumeRecord } from '../../../../../cluster/objects/records/volumes/replicated-volume.ts';
import type { VolumeFacts } from './facts.ts';

type Choice = Pick<Attachment, 'writeMode' | 'writeModeReason' | 'hasKernelRoundTrip'>;

/** What the front, the writer and a store add to the round trip of a request. A TCP handshake doesn't show it. */
const daemonTimeUs = 500;

/**
 * How much longer than the kernel's round trip a flush may take. A peer's own figure gets no such margin, because a
 * peer that is starting a pod adds about as much to it.
 */
const flushMarginUs = 6_000;

/** For a new attachment. A journaled volume whose earlier choice is unknown is judged once more by the earlier rule. */
export function initialWriteMode(record: VolumeRecord, facts: VolumeFacts, skipsDataJournal: boolean): Choice {
  const { writeThrough } = facts;
  const needsEarlierRule = record.hadNoWriteThrough === undefined && record.formattedBytes > 0 && !skipsDataJournal;
  const hasKernelRoundTrip = !needsEarlierRule;
  if (writeThrough === 'auto') return { writeMode: 'undecided', ...(hasKernelRoundTrip && { hasKernelRoundTrip }) };
  const writeModeReason = `it was set to "${writeThrough}" when the volume was mounted`;
  return { writeMode: writeThrough === 'always' ? 'through' : 'flush', writeModeReason };
}

export function reviewWriteMode(record: VolumeRecord, facts: VolumeFacts): VolumeRecord {
  const chosen = withChoice(withEarlierChoice(record), facts);
  const { attachment } = chosen;
  if (attachment?.writeMode !== 'through') return chosen;
  const writeModeReason = obstacleOf(chosen, attachment);
  return writeModeReason === null
    ? chosen
    : { ...chosen, attachment: { ...attachment, writeMode: 'flush', writeModeReason } };
}

/**
 * Why write-through can't be used, or null. Each store reports any such problem when it starts serving an epoch, so the
 * leader learns of it before that epoch's writer starts.
 */
function obstacleOf(record: VolumeRecord, { node, report }: Attachment): string | null {
  if (report?.writeThroughProblem !== undefined) return `on node ${node}, ${report.writeThroughProblem}`;
  const copy = writeSet(record).find((each) => isServing(each) && each.report?.writeThroughProblem !== undefined);
  return copy === undefined ? null : `on node ${copy.node}, ${copy.report?.writeThroughProblem}`;
}

/** Remembers what the rule from below feature level 11 has chosen. Only an automatic choice has a round trip. */
function withEarlierChoice(record: VolumeRecord): VolumeRecord {
  const { attachment } = record;
  if (record.hadNoWriteThrough !== undefined) return record;
  if (record.formattedBytes === 0 && (attachment === null || attachment.hasKernelRoundTrip))
    return { ...record, hadNoWriteThrough: false };
  if (attachment === null || attachment.hasKernelRoundTrip || attachment.writeMode === 'undecided') return record;
  const isAutomatic = (attachment.report?.roundTripUs ?? 0) > 0;
  return isAutomatic ? { ...record, hadNoWriteThrough: attachment.writeMode === 'flush' } : record;
}

/** Chooses the write mode, once the attachment's node has measured its round-trip time to the copies. */
function withChoice(record: VolumeRecord, facts: VolumeFacts): VolumeRecord {
  const { attachment, copies } = record;
  const roundTripUs = attachment?.report?.roundTripUs;
  if (attachment?.writeMode !== 'undecided' || roundTripUs === undefined) return record;
  const flushTimesUs = copies.flatMap(({ node }) => facts.node(node).flushUs ?? []);
  const choice = choose(roundTripUs, flushTimesUs, record);
  return { ...record, attachment: { ...attachment, ...choice } };
}

function choose(
  roundTripUs: number,
  flushTimesUs: readonly number[],
  { attachment, hadNoWriteThrough }: VolumeRecord,
): Choice {
  if (roundTripUs === 0)
    return { writeMode: 'flush', writeModeReason: 'no other node had a working copy when the volume was mounted' };
  if (flushTimesUs.length === 0)
    return { writeMode: 'flush', writeModeReason: 'the disks had not been measured when the volume was mounted' };
  const flushUs = Math.max(...flushTimesUs);
  const times = `a round trip took ${msText(roundTripUs)}, and a flush of the slowest disk ${msText(flushUs)}`;
  if (attachment?.hasKernelRoundTrip === true) {
    if (flushUs > roundTripUs + flushMarginUs) return { writeMode: 'flush', writeModeReason: times };
    const staysOff = hadNoWriteThrough && !attachment.skipsDataJournal && flushUs > roundTripUs + daemonTimeUs;
    return staysOff
      ? { writeMode: 'flush', writeModeReason: `it was off before the upgrade to feature level 11; ${times}` }
      : { writeMode: 'through', writeModeReason: times };
  }
  if (roundTripUs >= flushUs) return { writeMode: 'through', writeModeReason: times };
  if (roundTripUs + daemonTimeUs < flushUs) return { writeMode: 'flush', writeModeReason: times };
  return {
    writeMode: 'through',
    writeModeReason: `${times}; the daemons add ${msText(daemonTimeUs)} to each round trip`,
  };
}

const msText = (us: number): string => `${Number((us / 1_000).toPrecision(2))} ms`;

/** Whether a new epoch's stores must offer write-through. Offering it ahead of the choice saves another epoch. */
export function mayWriteThrough(attachment: Attachment | null, { writeThrough }: VolumeFacts): boolean {
  return attachment === null
    ? writeThrough === 'auto' || writeThrough === 'always'
    : attachment.writeMode === 'undecided' || attachment.writeMode === 'through';
}

/** Whether the volume still uses the write-through method of release 0.6.0. A new epoch switches it, and restarts no pod. */
export const hasOlderStores = (record: VolumeRecord): boolean =>
  record.syncsAfterWrite !== true && record.attachment?.writeMode === 'through';
