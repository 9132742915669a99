// The cgroups that hold every process of a rig, on cgroup v1 and v2. Paths are relative to the hierarchies' roots.

import { existsSync, mkdirSync, readdirSync, readFileSync, realpathSync, rmdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { within } from '../client/waiting.ts';
import { cgroupRoot, hostCgroups } from '../engines/shared/host-cgroups.ts';
import { send } from '../host/proc.ts';
import type { Prefix } from './programs.ts';

export interface CgroupLimits {
  readonly memoryBytes: number;
  readonly processes: number;
  /** How many ordinary programs' shares of the processor it gets on a busy computer. */
  readonly cpuShares: number;
}

/** The freezer is first, so that a process which is in any of them can be found there. */
export const v1Controllers = ['freezer', 'cpu', 'cpuacct', 'memory', 'devices', 'pids', 'blkio'] as const;
const v2Controllers = ['cpu', 'memory', 'pids'];

/** A process that waits in the kernel for a frozen one never freezes, but it can't return to its program either. */
const freezeTimeoutMs = 500;
const killTimeoutMs = 60_000;

/** Where each hierarchy is mounted. */
export function hierarchies(): string[] {
  if (hostCgroups().isV2) return [cgroupRoot];
  const mounted = v1Controllers.map((name) => join(cgroupRoot, name)).filter((dir) => existsSync(join(dir, 'tasks')));
  return [...new Set(mounted.map((dir) => realpathSync(dir)))];
}

export function createCgroup(path: string): void {
  for (const root of hierarchies()) mkdirSync(join(root, path), { recursive: true });
}

/** Creates the cgroup at the top of a rig. The limits make the kernel kill its processes, and not the computer's. */
export function createLimitedCgroup(path: string, { memoryBytes, processes, cpuShares }: CgroupLimits): void {
  const { isV2 } = hostCgroups();
  if (isV2) {
    const enabled = read(join(cgroupRoot, 'cgroup.subtree_control')).split(/\s+/);
    for (const name of v2Controllers.filter((each) => !enabled.includes(each))) {
      writeFileSync(join(cgroupRoot, 'cgroup.subtree_control'), `+${name}`);
    }
  }
  createCgroup(path);
  delegateControllers(path);
  const files = isV2
    ? { 'memory.max': memoryBytes, 'pids.max': processes, 'cpu.weight': Math.min(10_000, 100 * cpuShares) }
    : { 'memory.limit_in_bytes': memoryBytes, 'pids.max': processes, 'cpu.shares': 1024 * cpuShares };
  for (const [file, value] of Object.entries(files)) {
    const [controller = ''] = file.split('.');
    writeFileSync(join(cgroupRoot, isV2 ? '' : controller, path, file), String(Math.floor(value)));
  }
}

/** Returns a function that tells whether the cgroup's own memory limit has cost a process since this call. */
export function watchForOomKills(path: string): () => boolean {
  const counter = (file: string, name: string): number =>
    Number(new RegExp(`^${name} ?(\\d+)`, 'm').exec(read(file))?.[1]);
  // On cgroup v1, the limit's counter also rises when only caches are dropped, and the kills' counter is the computer's.
  const counters = (): number[] =>
    hostCgroups().isV2
      ? [counter(join(cgroupRoot, path, 'memory.events.local'), 'oom')]
      : [counter(join(cgroupRoot, 'memory', path, 'memory.failcnt'), ''), counter('/proc/vmstat', 'oom_kill')];
  const before = counters();
  return () => counters().every((count, index) => count > (before[index] ?? 0));
}

/** Lets the cgroup's children use its controllers. On cgroup v2, it must have no processes of its own. */
export function delegateControllers(path: string): void {
  if (!hostCgroups().isV2) return;
  const names = read(join(cgroupRoot, path, 'cgroup.controllers')).match(/\w+/g) ?? [];
  writeFileSync(join(cgroupRoot, path, 'cgroup.subtree_control'), names.map((name) => `+${name}`).join(' '));
}

/** The command gets a service's umask. It doesn't run if the cgroup is gone, so nothing can start during a clean-up. */
export function inCgroup(path: string): Prefix {
  const script = 'umask 022; while [ "$1" != -- ]; do echo 0 >"$1/cgroup.procs"; shift; done; shift; exec "$@"';
  return ['sh', '-ec', script, 'sh', ...hierarchies().map((root) => join(root, path)), '--'];
}

/** Stops all processes in these cgroups at the same instant. */
export async function freeze(paths: readonly string[]): Promise<void> {
  const dirs = paths.map(freezerDir);
  for (const dir of dirs) setFrozen(dir, true);
  await within({ pollMs: 2, timeoutMs: freezeTimeoutMs }, () => dirs.every(isFrozen));
}

/** Kills the processes in the cgroup and below it, except in the cgroups that `isSpared` picks by their directory. */
export async function killProcesses(path: string, isSpared: (dir: string) => boolean = () => false): Promise<boolean> {
  const top = freezerDir(path);
  const victims = (): number[] =>
    subtree(top)
      .filter((dir) => !isSpared(dir))
      .flatMap(processesIn);
  const isEmpty = await within({ pollMs: 20, timeoutMs: killTimeoutMs }, async () => {
    // While they are frozen, none can exit and leave its pid to a process of the computer.
    if (victims().length > 0) await freeze([path]);
    const pids = victims();
    for (const pid of pids) send(pid, 'SIGKILL');
    // On cgroup v1 a frozen process dies only once it is thawed, and a paused container has a freezer of its own.
    for (const dir of subtree(top)) setFrozen(dir, false);
    return pids.length === 0;
  });
  return isEmpty === true;
}

/** Kills what is left in the cgroup, and removes it with all below it. */
export async function removeCgroup(path: string): Promise<void> {
  const isRemoved = await within({ pollMs: 20, timeoutMs: killTimeoutMs }, async () => {
    await killProcesses(path);
    // The freezer goes last, because it is where the next attempt looks for processes.
    const dirs = hierarchies().flatMap((root) => subtree(join(root, path)));
    return dirs.toReversed().every(removeIfEmpty);
  });
  if (isRemoved === null) throw new Error(`the processes in the cgroup ${path} don't end`);
}

function removeIfEmpty(dir: string): boolean {
  try {
    rmdirSync(dir);
    return true;
  } catch (error) {
    const { code } = error as NodeJS.ErrnoException;
    if (code !== 'ENOENT' && code !== 'EBUSY') throw error;
    return code === 'ENOENT';
  }
}

const freezerDir = (path: string): string => join(cgroupRoot, hostCgroups().isV2 ? '' : 'freezer', path);

function setFrozen(dir: string, frozen: boolean): void {
  const v1State = frozen ? 'FROZEN' : 'THAWED';
  unlessGone(() => {
    if (hostCgroups().isV2) writeFileSync(join(dir, 'cgroup.freeze'), frozen ? '1' : '0');
    else writeFileSync(join(dir, 'freezer.state'), v1State);
  });
}

function isFrozen(dir: string): boolean {
  if (hostCgroups().isV2) return read(join(dir, 'cgroup.events')).includes('frozen 1');
  return read(join(dir, 'freezer.state')).trim() === 'FROZEN';
}

/** A process of another PID namespace is listed as 0, which `kill` would take for this process's group. */
function processesIn(dir: string): number[] {
  const pids = read(join(dir, 'cgroup.procs')).match(/\d+/g) ?? [];
  return pids.map(Number).filter((pid) => pid > 0);
}

/** Parents come before their children. */
function subtree(dir: string): string[] {
  const entries = unlessGone(() => readdirSync(dir, { withFileTypes: true }));
  if (entries === undefined) return [];
  const children = entries.filter((entry) => entry.isDirectory());
  return [dir, ...children.flatMap(({ name }) => subtree(join(dir, name)))];
}

const read = (file: string): string => unlessGone(() => readFileSync(file, 'utf8')) ?? '';

function unlessGone<Result>(action: () => Result): Result | undefined {
  try {
    return action();
  } catch (error) {
    // A threaded cgroup doesn't list processes; its parent does.
    if (['ENOENT', 'ENODEV', 'ENOTSUP'].includes((error as NodeJS.ErrnoException).code ?? '')) return undefined;
    throw error;
  }
}
