// Finds a container's processes through /proc, so that killing them needs no help from the container engine.

import { readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { bootId, isAlive, send, sessionOf } from '../../host/proc.ts';
import type { ProcessIdentity } from '../../host/proc.ts';
import { unlessMissing } from './records.ts';

/** Returns the pids of a container or sandbox. */
export type ProcessTable = (id: string, processDir: string | null) => readonly number[];

/** Every runtime names a container's cgroup after its id. Process containers without a cgroup are found by session. */
export function scanProcesses(): ProcessTable {
  const processes = readdirSync('/proc')
    .filter((name) => /^\d+$/.test(name))
    .map((name) => ({ pid: Number(name), ids: containerIdsIn(cgroupsOf(name)) }));
  return (id, processDir) => {
    const leader = processDir === null ? null : sessionLeader(join(processDir, id));
    return processes
      .filter(({ pid, ids }) => ids.includes(id) || (leader !== null && sessionOf(pid) === leader))
      .map(({ pid }) => pid)
      .filter((pid) => sessionOf(pid) !== null);
  };
}

/** Skips Podman's conmon, which must survive to report the exit. */
export const containerIdsIn = (cgroups: string): readonly string[] => cgroups.match(/(?<!conmon-)[0-9a-f]{64}/g) ?? [];

function cgroupsOf(pid: string): string {
  try {
    return unlessMissing(() => readFileSync(`/proc/${pid}/cgroup`, 'utf8')) ?? '';
  } catch (error) {
    // With hidepid, other users' processes are listed but closed.
    if (['EACCES', 'EPERM'].includes((error as NodeJS.ErrnoException).code ?? '')) return '';
    throw error;
  }
}

function sessionLeader(containerDir: string): number | null {
  function wordsOf(name: string): string[] {
    try {
      return readFileSync(join(containerDir, name), 'utf8').trim().split(' ');
    } catch {
      // A failing data disk must not spare the processes that were found by cgroup.
      return [];
    }
  }
  const [pid, start = ''] = wordsOf('pid');
  return wordsOf('begun')[2] === bootId() && isAlive({ pid: Number(pid), start }) ? Number(pid) : null;
}

/**
 * Makes a late start of a process container fail: its shim runs only if it can create `begun`.
 * Other runtimes need nothing like it, since they can't start a container whose sandbox was killed.
 */
export function blockStart(id: string, processDir: string): void {
  try {
    writeFileSync(join(processDir, id, 'begun'), '0 0 fenced\n', { flag: 'wx' });
  } catch {
    // It has started or was removed. On a full disk, the shim can't create the file either.
  }
}

/** Kills the process whose identity the file holds. */
export function killRecorded(path: string): void {
  try {
    const identity = JSON.parse(readFileSync(path, 'utf8')) as ProcessIdentity;
    if (isAlive(identity)) send(identity.pid, 'SIGKILL');
  } catch {
    // There is no such process yet, or no longer.
  }
}

export function mayKill(pid: number): boolean {
  try {
    return process.kill(pid, 0);
  } catch {
    return false;
  }
}
