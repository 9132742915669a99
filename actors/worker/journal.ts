// Keeps a worker's objects on its disk, so that it can restart without a member. The frames of each update are appended
// to the log's file as they came, and a snapshot is the frames of one complete update.

import { index, term } from '../../cluster/ids.ts';
import { workerLimits } from '../../cluster/limits/workers.ts';
import type { DiskEvent, DiskPort, DiskRecovery } from '../../cluster/ports.ts';
import type { Entry } from '../../cluster/protocol/log.ts';
import type { UpdateFrame } from '../../cluster/protocol/workers.ts';
import { isRefusal } from '../../cluster/wire/fields.ts';
import { decodeWorkerMessage, encodeWorkerMessage } from '../../cluster/wire/workers.ts';

export interface Journal {
  append(frames: readonly UpdateFrame[]): void;
  event(event: DiskEvent): void;
  /** Whether all that was appended is on the disk. */
  isStored(): boolean;
}

const onlyTerm = term(1);

/** `complete` gives the frames of an update that holds everything, as of the last append. */
export function createJournal(disk: DiskPort, recovery: DiskRecovery, complete: () => Iterable<UpdateFrame>): Journal {
  const unstored: { readonly token: number; readonly bytes: number }[] = [];
  let last: number = recovery.log.entries.at(-1)?.index ?? recovery.log.snapshot.index;
  let journalBytes = bytesIn(recovery.log.entries),
    snapshotBytes = recovery.snapshot?.length ?? 0;
  let hasGap = false,
    isCompacting = false;

  function write(frames: Iterable<UpdateFrame>): void {
    const isFirst = last === 0;
    const entries = Array.from(frames, (frame): Entry => ({
      index: index((last += 1)),
      term: onlyTerm,
      kind: 'command',
      data: new Uint8Array(encodeWorkerMessage(frame)),
    }));
    const bytes = bytesIn(entries);
    unstored.push({ token: last, bytes });
    disk.write({ token: last, entries, ...(isFirst && { hard: { term: onlyTerm, vote: null } }) });
    if (isFirst) snapshotBytes = bytes;
    else journalBytes += bytes;
    if (isCompacting || journalBytes < Math.max(workerLimits.journalBytesMin, snapshotBytes)) return;
    isCompacting = true;
    journalBytes = 0;
    disk.saveSnapshot({ index: index(last), term: onlyTerm, members: [] }, prefixed(complete()), index(last));
  }

  function* prefixed(frames: Iterable<UpdateFrame>): Generator<Uint8Array, void, void> {
    let total = 0;
    for (const frame of frames) {
      const data = encodeWorkerMessage(frame),
        chunk = new Uint8Array(4 + data.length);
      new DataView(chunk.buffer).setUint32(0, data.length);
      chunk.set(data, 4);
      snapshotBytes = total += chunk.length;
      yield chunk;
    }
  }

  return {
    isStored: () => unstored.length === 0 && !hasGap,
    append(frames) {
      hasGap ||= unstored.reduce((sum, { bytes }) => sum + bytes, 0) > workerLimits.unstoredBytesMax;
      if (!hasGap) write(frames);
    },
    event(event) {
      if (event.type === 'snapshot-saved') isCompacting = false;
      if (event.type !== 'persisted') return;
      while ((unstored[0]?.token ?? Infinity) <= event.token) unstored.shift();
      if (!hasGap || unstored.length > 0) return;
      hasGap = false;
      write(complete());
    },
  };
}

const bytesIn = (entries: readonly Entry[]): number => entries.reduce((sum, { data }) => sum + data.length, 0);

/** The stored updates, oldest first, without those that a crash cut short. */
export function* storedUpdates(recovery: DiskRecovery): Generator<readonly UpdateFrame[], void, void> {
  let frames: UpdateFrame[] = [];
  for (const data of storedFrames(recovery)) {
    const frame = decodeWorkerMessage(data);
    if (isRefusal(frame) || frame.type !== 'update')
      throw new Error("the data directory holds a log that is not a worker's");
    if (frame.index === 0) frames = [];
    frames.push(frame);
    if (frame.last) yield frames;
  }
}

function* storedFrames({ snapshot, log }: DiskRecovery): Generator<Uint8Array, void, void> {
  const bytes = snapshot ?? new Uint8Array(0),
    view = new DataView(bytes.buffer, bytes.byteOffset, bytes.length);
  for (let at = 0; at < bytes.length;) {
    const end = at + 4 + view.getUint32(at);
    yield bytes.subarray(at + 4, end);
    at = end;
  }
  for (const entry of log.entries) if (entry.index > log.snapshot.index) yield entry.data;
}
