// Gives each thread of a pool its own core. A supervisor stays on the core where it starts, so two threads' programs
// may otherwise share one core while another idles.

import { spawnSync } from 'node:child_process';
import { existsSync, readFileSync, readlinkSync } from 'node:fs';

/** Binds this thread, and with it the supervisors that it starts. Without `taskset`, the search is only slower. */
export function takeCore(index: number, threads: number): void {
  const [pid, , thread] = existsSync('/proc/thread-self') ? readlinkSync('/proc/thread-self').split('/') : [];
  // The /proc of another PID namespace has numbers that mean other processes here.
  if (thread === undefined || Number(pid) !== process.pid) return;
  const allowed = /^Cpus_allowed_list:\s*(.+)$/m.exec(readFileSync('/proc/thread-self/status', 'utf8'))?.[1];
  const core = coreFor(index, threads, allowed ?? '');
  if (core !== undefined) spawnSync('taskset', ['-pc', String(core), thread], { stdio: 'ignore' });
}

/**
 * `allowed` is a list such as `0-3,8`. Undefined unless the threads match the cores, since other searches on this
 * computer would choose the same few.
 */
export function coreFor(index: number, threads: number, allowed: string): number | undefined {
  const cores = [...allowed.matchAll(/(\d+)(?:-(\d+))?/g)].flatMap(([, first, last = first]) =>
    Array.from({ length: Number(last) - Number(first) + 1 }, (_, offset) => Number(first) + offset),
  );
  return cores.length === threads ? cores[index] : undefined;
}
