// Kills the pods whose deadline has passed. All it needs is in the records, so any number of enforcers may run.

import { fencingLimits } from '../../../cluster/limits/fencing.ts';
import { send } from '../../host/proc.ts';
import { blockStart, killRecorded, scanProcesses } from './processes.ts';
import type { ProcessTable } from './processes.ts';
import { noteKill, readRecords } from './records.ts';
import type { PodRecord } from './records.ts';

/** Returns a function that runs one round at the given time, and says whether any pod needs another. */
export function createEnforcer(dir: string): (nowMs: number) => boolean {
  /** By pod uid. A record stays here even if its file is deleted, until its pod is known to have stopped. */
  const guarded = new Map<string, PodRecord>();
  /** The records of stopped pods, as text. */
  let finished = new Set<string>();

  return (nowMs) => {
    const records = readRecords(dir);
    finished = new Set(records.map((record) => JSON.stringify(record)).filter((text) => finished.has(text)));
    for (const record of records) if (!finished.has(JSON.stringify(record))) guarded.set(record.podUid, record);
    let processes: ProcessTable | null = null;
    for (const record of guarded.values()) {
      if (nowMs < record.deadlineMs) continue;
      processes ??= scanProcesses();
      const killed = kill(dir, record, processes);
      if (killed > 0 || nowMs < Math.max(record.deadlineMs, record.writtenMs) + fencingLimits.sweepMs) continue;
      guarded.delete(record.podUid);
      finished.add(JSON.stringify(record));
    }
    return guarded.size > 0;
  };
}

/** Returns how many processes were still there. */
function kill(dir: string, { ids, processDir, fronts = [] }: PodRecord, processes: ProcessTable): number {
  const found = ids.map((id) => ({ id, pids: processes(id, processDir) }));
  // Write the `ID.killed` file before killing, because the peer looks for it as soon as it sees the container exit.
  for (const each of found) if (each.pids.length > 0) noteKill(dir, each.id);
  const pids = found.flatMap((each) => each.pids);
  for (const pid of pids) send(pid, 'SIGKILL');
  // A process that waits for a stalled write can't die before the write fails. A pod that has ended by itself has no
  // processes, so its volumes can still be unmounted, or used by its successor.
  if (pids.length > 0) for (const front of fronts) killRecorded(front);
  if (processDir !== null) for (const id of ids) blockStart(id, processDir);
  return pids.length;
}
