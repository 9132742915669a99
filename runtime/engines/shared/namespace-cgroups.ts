// The port to the namespaces' cgroups: reads their counters, and sets their weights and their limits of processes.
//
// It reads and writes the kernel's files synchronously, because they never block. systemd is told afterwards, so that it
// keeps the values when it reloads.

import { existsSync, readFileSync, writeFileSync } from 'node:fs';
import { basename, join } from 'node:path';
import { cpuWeight } from '../../../cluster/objects/values/cgroup-values.ts';
import type { HostEvent } from '../../../cluster/ports/host.ts';
import type {
  CgroupReading,
  CgroupSetting,
  NamespaceCgroupsPort,
  TaskCount,
  TenantCgroup,
} from '../../../cluster/ports/namespace-cgroups.ts';
import { runTool } from '../../host/command.ts';
import { cgroupRoot, hostCgroups } from './host-cgroups.ts';
import { namespaceCgroupPath } from './namespace-cgroup.ts';
import type { CgroupDriver } from './namespace-cgroup.ts';
import { podCgroupPath, takeOverWeight } from './pod-cgroup.ts';

export interface NamespaceCgroupsOptions {
  readonly owner: string;
  readonly readPids: () => CgroupReading['pids'];
  /** Whether the weights apply to the disk too. */
  readonly sharesDisk: boolean;
  readonly ioCostError?: () => string | undefined;
  readonly deliver: (event: HostEvent<'namespaceCgroups'>) => void;
  readonly root?: string;
}

type Pods = Parameters<NamespaceCgroupsPort['read']>[1];

const drivers: readonly CgroupDriver[] = ['systemd', 'cgroupfs'];
const defaultWeight = 100;
/** On cgroup v1, the default weight is this many shares. */
const defaultShares = 1_024;
/** A group counts as full within this share of its limit, because a leaking program's children come and go. */
const fullShare = 0.98;

export function createNamespaceCgroups(options: NamespaceCgroupsOptions): NamespaceCgroupsPort {
  const { owner, deliver, root = cgroupRoot } = options;
  const { isV2 } = hostCgroups(root);
  let peaks = new Map<string, number>();
  /** The properties that systemd has yet to be told, by unit. */
  const untold = new Map<string, Map<string, string>>();
  let isTelling = false;

  const fileOf = (path: string, file: string): string => join(root, isV2 ? '' : (file.split('.')[0] ?? ''), path, file);
  const exists = (path: string): boolean => existsSync(join(root, isV2 ? '' : 'cpu', path));

  function textIn(path: string, file: string): string | undefined {
    try {
      return readFileSync(fileOf(path, file), 'latin1').trim();
    } catch {
      return undefined;
    }
  }

  function numberIn(path: string, file: string): number | undefined {
    const digits = /\d+/.exec(textIn(path, file) ?? '');
    return digits === null ? undefined : Number(digits[0]);
  }

  function findGroups(pods: Pods): Pick<TenantCgroup, 'path' | 'namespace' | 'pods' | 'cpuUs'>[] {
    return [...Map.groupBy(pods, ({ namespace }) => namespace)].flatMap(([namespace, own]) =>
      drivers.flatMap((driver) => {
        const path = namespaceCgroupPath(driver, owner, namespace);
        const inside = own.map(({ uid }) => ({ uid, path: podCgroupPath(driver, uid, path) }));
        const beside = own.map(({ uid }) => ({ uid, path: podCgroupPath(driver, uid) }));
        const older = beside
          .filter((pod) => exists(pod.path))
          .map((pod) => ({ path: pod.path, namespace, pods: [pod], cpuUs: cpuUsOf(pod.path) }));
        return exists(path) ? [{ path, namespace, pods: inside.filter((pod) => exists(pod.path)) }, ...older] : older;
      }),
    );
  }

  /** `usage_usec` is the first line of `cpu.stat`. */
  const cpuUsOf = (path: string): number =>
    isV2 ? (numberIn(path, 'cpu.stat') ?? 0) : (numberIn(path, 'cpuacct.usage') ?? 0) / 1000;

  function read(pods: Pods): CgroupReading {
    const lastPeaks = peaks;
    peaks = new Map();
    const groups = findGroups(pods).map((group): TenantCgroup => {
      const current = numberIn(group.path, 'pids.current');
      if (current === undefined) return group;
      const limit = numberIn(group.path, 'pids.max') ?? null;
      const fullAt = (limit ?? Infinity) * fullShare;
      // Kernels before 6.1 keep no peak.
      const peak = numberIn(group.path, 'pids.peak') ?? 0;
      peaks.set(group.path, peak);
      const hasPeaked = peak > (lastPeaks.get(group.path) ?? Infinity) && peak >= fullAt;
      const tasks: TaskCount = { current, limit, hasHitLimit: current >= fullAt || hasPeaked };
      if (current < fullAt) return { ...group, tasks };
      const counted = group.pods.map((pod) => ({ ...pod, tasks: numberIn(pod.path, 'pids.current') ?? 0 }));
      return { ...group, tasks, pods: counted };
    });
    return { groups, pids: options.readPids(), ioCostError: options.ioCostError?.() };
  }

  function set(path: string, file: string, property: string, value: number | null): void {
    if (textIn(path, file) === undefined || (numberIn(path, file) ?? null) === value) return;
    try {
      writeFileSync(fileOf(path, file), String(value ?? 'max'), { flag: 'r+' });
    } catch {
      // The cgroup has just been removed.
      return;
    }
    if (!path.endsWith('.slice')) return;
    untold.set(path, (untold.get(path) ?? new Map<string, string>()).set(property, String(value ?? 'infinity')));
  }

  function setCpu(path: string, weight: number, shares: number): void {
    if (isV2) set(path, 'cpu.weight', 'CPUWeight', weight);
    else set(path, 'cpu.shares', 'CPUShares', shares);
  }

  function apply(setting: CgroupSetting): void {
    const { path } = setting;
    takeOverWeight(path);
    if ('cpuShares' in setting) return setCpu(path, cpuWeight(setting.cpuShares), setting.cpuShares);
    const { weight, tasksMax } = setting;
    if (tasksMax !== undefined) set(path, 'pids.max', 'TasksMax', tasksMax);
    setCpu(path, weight, Math.round((weight * defaultShares) / defaultWeight));
    if (isV2) set(path, 'io.weight', 'IOWeight', options.sharesDisk ? weight : defaultWeight);
  }

  /** A failure is ignored: if systemd resets the files later, the next reading shows it, and they are set again. */
  async function tellSystemd(): Promise<void> {
    isTelling = true;
    for (const [path, properties] of untold) {
      untold.delete(path);
      const assignments = [...properties].map(([name, value]) => `${name}=${value}`);
      if (exists(path)) await runTool('systemctl', ['set-property', '--runtime', basename(path), ...assignments]);
    }
    isTelling = false;
  }

  return {
    read(op, pods) {
      const event = read(pods);
      queueMicrotask(() => deliver({ type: 'host', port: 'namespaceCgroups', op, event }));
    },
    apply(settings) {
      for (const setting of settings) apply(setting);
      if (!isTelling) void tellSystemd();
    },
  };
}
