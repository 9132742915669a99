// Finds a container's processes where there are no cgroups, as for an ordinary user.
//
// A daemon leaves its session and may overwrite its environment, but it keeps its resource limits. Linux no longer
// enforces the limit on file locks, so each container gets a value of its own there, which /proc shows.

import { createHash } from 'node:crypto';
import { readdirSync, readFileSync } from 'node:fs';
import { send } from '../../host/proc.ts';
import { findTool } from './shim.ts';

export interface ProcessMark {
  /** Goes before the words of an `env` call. Empty if this host can't mark processes. */
  readonly prefix: readonly string[];
  killAll(): void;
}

/** A program may fork while its processes are being listed, so the search repeats, at most this many times. */
const roundsMax = 5;

/** `dir` is the container's directory, which is unique on the host. */
export function processMark(dir: string): ProcessMark {
  const mark = String(2 ** 48 + createHash('sha256').update(dir).digest().readUIntBE(0, 6));
  return {
    prefix: prefixFor(mark),
    killAll() {
      const killed = new Set<string>();
      for (let round = 0; round < roundsMax; round += 1) {
        const found = readdirSync('/proc').filter(
          (pid) => /^\d+$/.test(pid) && !killed.has(pid) && lockLimits(pid)[0] === mark,
        );
        if (found.length === 0) return;
        for (const pid of found) {
          send(Number(pid), 'SIGKILL');
          killed.add(pid);
        }
      }
    },
  };
}

function prefixFor(mark: string): string[] {
  if (lockLimits('self')[1] !== 'unlimited') return [];
  try {
    return [findTool('prlimit'), `--locks=${mark}:`, findTool('env')];
  } catch {
    return [];
  }
}

/** The soft and the hard limit. Empty if the process is gone. */
function lockLimits(pid: string): string[] {
  try {
    return /^Max file locks +(\w+) +(\w+)/m.exec(readFileSync(`/proc/${pid}/limits`, 'latin1'))?.slice(1) ?? [];
  } catch {
    return [];
  }
}
