// A container's counters from its cgroup, in the form of Docker's statistics. Docker reports none for a container
// whose network it has not set up.

import { readFile } from 'node:fs/promises';
import { join } from 'node:path';
import type Dockerode from 'dockerode';
import { cgroupRoot } from './host-cgroups.ts';
import type { UsageDetails } from '../../../cluster/usage.ts';

/** The text of one of the cgroup's files; empty if there is no such file. */
type Read = (controller: string, file: string) => Promise<string>;

/** `cpuacct.stat` counts in ticks of 10 ms. */
const tickNs = 10_000_000;

/**
 * A container's figures, read from its cgroup. Null if the process has gone, or this peer can't see the container's
 * cgroup.
 */
export async function cgroupStats(
  pid: number,
  id: string,
  root: string = '/',
): Promise<Dockerode.ContainerStats | null> {
  return statsIn((await openCgroup(pid, id, root)).read);
}

/** Reads from the container's cgroup the counters that Docker's statistics lack. */
export async function furtherDetails(pid: number, id: string, root: string = '/'): Promise<UsageDetails> {
  const { read, path } = await openCgroup(pid, id, root);
  return { ...(await furtherDetailsIn(read)), cgroup: path };
}

export async function furtherDetailsIn(read: Read): Promise<UsageDetails> {
  const memory = (file: string): Promise<string> => read('memory', `memory.${file}`);
  const stat = countersIn(await memory('stat'));
  const isV2 = stat['anon'] !== undefined;
  const events = countersIn(await memory(isV2 ? 'events' : 'oom_control'));
  return {
    oomKills: events['oom_kill'],
    memoryLimitHits: isV2 ? events['max'] : numberIn(await memory('failcnt')),
    memorySwapBytes: isV2 ? numberIn(await memory('swap.current')) : stat['total_swap'],
    memoryMappedBytes: stat[isV2 ? 'file_mapped' : 'total_mapped_file'],
    memoryPeakBytes: numberIn(await memory(isV2 ? 'peak' : 'max_usage_in_bytes')),
    threadsMax: numberIn((await read('pids', 'pids.max')).replace('max', '0')),
  };
}

export async function statsIn(read: Read): Promise<Dockerode.ContainerStats | null> {
  const [cpuText, threads] = await Promise.all([read('cpu', 'cpu.stat'), read('pids', 'pids.current')]);
  const cpu = countersIn(cpuText),
    own = await (cpu['usage_usec'] === undefined ? readV1(read, cpu) : readV2(read, cpu));
  if (own.cpu.total_usage === undefined) return null;
  const throttling = {
    periods: cpu['nr_periods'],
    throttled_periods: cpu['nr_throttled'],
    throttled_time: own.throttledNs,
  };
  return {
    cpu_stats: { cpu_usage: own.cpu, throttling_data: throttling },
    memory_stats: { usage: own.memoryBytes, stats: countersIn(await read('memory', 'memory.stat')) },
    pids_stats: { current: numberIn(threads) },
    blkio_stats: { io_service_bytes_recursive: own.diskBytes, io_serviced_recursive: own.diskOperations },
  } as unknown as Dockerode.ContainerStats;
}

/** False if the host's cgroups aren't mounted here, or if this peer has a cgroup namespace of its own. */
export async function seesHostCgroups(root: string = '/'): Promise<boolean> {
  if ((await textOf(join(root, 'proc/1/cgroup'))).includes('/..')) return false;
  const files = ['cgroup.controllers', 'cpuacct/cpuacct.usage'].map((file) => textOf(join(root, cgroupRoot, file)));
  return (await Promise.all(files)).some((text) => text !== '');
}

async function openCgroup(pid: number, id: string, root: string): Promise<{ read: Read; path: string | undefined }> {
  const paths = new Map<string, string>();
  for (const [, controllers = '', path = ''] of (await textOf(join(root, `proc/${pid}/cgroup`))).matchAll(
    /^\d+:([^:]*):(.*)$/gm,
  )) {
    // The process may have moved to a group below the container's, as systemd does.
    const segments = path.split('/'),
      own = segments.findIndex((name) => name.includes(id));
    if (own >= 0)
      for (const controller of controllers.split(',')) paths.set(controller, segments.slice(0, own + 1).join('/'));
  }
  const read: Read = async (controller, file) => {
    // The hierarchy of version 2 has no controller's name.
    const hierarchy = paths.has(controller) ? controller : '',
      path = paths.get(hierarchy);
    return path === undefined ? '' : textOf(join(root, cgroupRoot, hierarchy, path, file));
  };
  return { read, path: paths.get('memory') ?? paths.get('') };
}

async function readV1(read: Read, cpu: Counters) {
  const [usage, ticks, memory, bytes, operations] = await Promise.all([
    read('cpuacct', 'cpuacct.usage'),
    read('cpuacct', 'cpuacct.stat').then(countersIn),
    read('memory', 'memory.usage_in_bytes'),
    read('blkio', 'blkio.throttle.io_service_bytes'),
    read('blkio', 'blkio.throttle.io_serviced'),
  ]);
  const entries = (text: string): Dockerode.BlkioStatEntry[] =>
    [...text.matchAll(/^(\d+):(\d+) (Read|Write) (\d+)$/gm)].map(([, major, minor, op = '', value]) => ({
      major: Number(major),
      minor: Number(minor),
      op,
      value: Number(value),
    }));
  return {
    cpu: {
      total_usage: numberIn(usage),
      usage_in_usermode: times(ticks['user'], tickNs),
      usage_in_kernelmode: times(ticks['system'], tickNs),
    },
    throttledNs: cpu['throttled_time'],
    memoryBytes: numberIn(memory),
    diskBytes: entries(bytes),
    diskOperations: entries(operations),
  };
}

async function readV2(read: Read, cpu: Counters) {
  const [memory, io] = await Promise.all([read('memory', 'memory.current'), read('io', 'io.stat')]);
  const nanos = (name: string): number | undefined => times(cpu[name], 1_000);
  const entries = (unit: 'bytes' | 'ios'): Dockerode.BlkioStatEntry[] =>
    [...io.matchAll(/^(\d+):(\d+) (.*)$/gm)].flatMap(([, major, minor, fields = '']) =>
      ['read', 'write'].map((op) => ({
        major: Number(major),
        minor: Number(minor),
        op,
        value: countersIn(fields)[`${op.charAt(0)}${unit}`] ?? 0,
      })),
    );
  return {
    cpu: {
      total_usage: nanos('usage_usec'),
      usage_in_usermode: nanos('user_usec'),
      usage_in_kernelmode: nanos('system_usec'),
    },
    throttledNs: nanos('throttled_usec'),
    memoryBytes: numberIn(memory),
    diskBytes: entries('bytes'),
    diskOperations: entries('ios'),
  };
}

type Counters = Readonly<Record<string, number | undefined>>;

const countersIn = (text: string): Counters =>
  Object.fromEntries([...text.matchAll(/(\w+)[ =](\d+)/g)].map(([, name = '', value]) => [name, Number(value)]));
const numberIn = (text: string): number | undefined => (text === '' ? undefined : Number(text));
const times = (value: number | undefined, factor: number): number | undefined =>
  value === undefined ? undefined : value * factor;
const textOf = (path: string): Promise<string> => readFile(path, 'utf8').catch(() => '');
