// Removes rigs: a run's own, those of dead runs, and kept ones. It needs nothing but their records.

import { rmSync, statSync } from 'node:fs';
import { basename, dirname } from 'node:path';
import { messageOf } from '../../cluster/error-message.ts';
import { killProcesses, removeCgroup } from './cgroups.ts';
import { awaitLoopsReleased, releaseLoops } from './disks.ts';
import { keptFileOf, ledgerFolder, lockRecord, readKept, recordedIds } from './ledger.ts';
import type { LockedRecord, Place } from './ledger.ts';
import type { KeptRig } from './types.ts';

/** The cgroup of a host's first process, below the host's. */
export const initCgroup = 'init';

/** Removes the rigs whose runs have died without keeping them. One that resists is reported, and stays recorded. */
export async function removeAbandoned(report: (message: string) => void): Promise<void> {
  for (const id of recordedIds()) {
    const record = readKept(id) === null ? lockRecord(id) : null;
    if (record === null) continue;
    // Its run may have kept it and exited just now.
    if (readKept(id) !== null) {
      record.unlock();
      continue;
    }
    report(`removing the hosts that an interrupted run left in ${record.dir}`);
    await removeRig(record).catch((error: unknown) => report(`can't remove ${record.dir}: ${messageOf(error)}`));
  }
}

/** Lists the kept rigs, and those whose runs have died. */
export function listKept(): KeptRig[] {
  return recordedIds().flatMap((id) => readKept(id) ?? readAbandoned(id) ?? []);
}

function readAbandoned(id: string): KeptRig | null {
  const record = lockRecord(id);
  if (record === null) return null;
  try {
    return { id, createdAt: statSync(record.dir).mtime.toISOString(), hosts: [], isAbandoned: true };
  } finally {
    record.unlock();
  }
}

export async function removeKept(id: string): Promise<void> {
  if (!recordedIds().includes(id)) {
    const known = listKept().map((rig) => rig.id);
    throw new Error(
      `no kept cluster in ${ledgerFolder()} has the id "${id}"; ${known.length > 0 ? `there are: ${known.join(', ')}` : 'there is none'}`,
    );
  }
  const record = lockRecord(id);
  if (record === null) throw new Error(`another command is using the cluster ${id}; try again`);
  // If this is interrupted, the next run finishes it.
  rmSync(keptFileOf(id), { force: true });
  await removeRig(record);
}

export async function removeRig(record: LockedRecord): Promise<void> {
  try {
    await endProcesses(record);
    rmSync(record.dir, { recursive: true, force: true, maxRetries: 3 });
  } finally {
    record.unlock();
  }
}

/** Kills a host or a whole rig. Its namespaces, mounts, links and firewall rules end with its processes. */
export async function endProcesses({ path }: Place): Promise<void> {
  // A host's first process keeps its mounts, so the loop devices of its volumes still show whose they are. It also
  // keeps a FUSE daemon from being the one that unmounts a file system on top of itself, which would hang.
  await killProcesses(path, (dir) => basename(dir) === initCgroup && /^host-\d+$/.test(basename(dirname(dir))));
  await releaseLoops(path);
  await removeCgroup(path);
  // A host that was booting may have attached another since.
  await awaitLoopsReleased(path);
}
