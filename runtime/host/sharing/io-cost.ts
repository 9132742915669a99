// Turns the kernel's `io.cost` controller on for the disk of the node's claims, and off again. With it, cgroups share a
// busy disk by their weights. The disk is measured once, and the result is kept with the settings that were replaced.

import { existsSync, readdirSync, readFileSync, realpathSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { bootId } from '../proc.ts';
import { replaceFile } from '../replace-file.ts';
import { measureDisk, speedParameters } from './disk-speed.ts';
import type { DiskSpeed } from './disk-speed.ts';

export interface IoCostHost {
  readonly sys: string;
  readonly bootId: () => string;
  readonly measure: (folder: string) => Promise<DiskSpeed>;
  /** As MAJOR:MINOR. */
  readonly deviceOf: (folder: string) => string;
}

interface IoCostRecord {
  readonly speed: DiskSpeed;
  /** The boot in which `replaced` was read. A later one begins with the host's own settings. */
  readonly bootId: string;
  readonly replaced: readonly { readonly model: string; readonly qos: string }[];
}

const thisHost: IoCostHost = { sys: '/sys', bootId, measure: measureDisk, deviceOf };

/** The model is a little slower than the disk, so that requests wait in the kernel, where weights apply. */
const speedShare = 0.9;
/** Above this latency the kernel assumes that the disk has slowed down, by up to half. */
const latencyUsMin = 25_000;
/** On a slow disk, the target is instead the time that this many random writes take. */
const latencyWrites = 32;

const recordPath = (dir: string): string => join(dir, 'runtime', 'io-cost.json');
const controlFile = ({ sys }: IoCostHost, name: 'model' | 'qos'): string => join(sys, 'fs/cgroup', `io.cost.${name}`);

/** `dir` is the peer's directory. Resolves to the disk's speed, or rejects with the reason why it can't be shared. */
export async function enableIoCost(dir: string, host: IoCostHost = thisHost): Promise<DiskSpeed> {
  if (!existsSync(controlFile(host, 'qos')))
    throw new Error('the kernel has no io.cost controller, which needs cgroup v2 and CONFIG_BLK_CGROUP_IOCOST');
  const folder = join(dir, 'volumes');
  const devices = disksBelow(join(host.sys, 'dev/block', host.deviceOf(folder)));
  const known = readRecord(dir);
  const speed = known?.speed ?? (await host.measure(folder));
  if (known?.bootId !== host.bootId()) {
    const replaced = devices.map((device) => ({
      model: settingOf(host, 'model', device) ?? `${device} ctrl=auto`,
      qos: settingOf(host, 'qos', device) ?? `${device} enable=0 ctrl=auto`,
    }));
    const record: IoCostRecord = { speed, bootId: host.bootId(), replaced };
    replaceFile(recordPath(dir), JSON.stringify(record));
  }
  const model = speedParameters.map((name) => `${name}=${Math.ceil(speed[name] * speedShare)}`).join(' ');
  const latencyUs = Math.max(latencyUsMin, Math.round((1e6 * latencyWrites) / speed.wrandiops));
  const targets = `rpct=95 rlat=${latencyUs} wpct=95 wlat=${latencyUs} min=50 max=100`;
  for (const device of devices) {
    writeFileSync(controlFile(host, 'model'), `${device} ctrl=user model=linear ${model}`);
    writeFileSync(controlFile(host, 'qos'), `${device} enable=1 ctrl=user ${targets}`);
  }
  return speed;
}

/** Restores what `enableIoCost` replaced, and forgets the measurement. False if it wasn't on. */
export function disableIoCost(dir: string, host: IoCostHost = thisHost): boolean {
  const record = readRecord(dir);
  if (record === null) return false;
  for (const { model, qos } of record.bootId === host.bootId() ? record.replaced : []) {
    writeFileSync(controlFile(host, 'qos'), qos);
    writeFileSync(controlFile(host, 'model'), model);
  }
  rmSync(recordPath(dir));
  return true;
}

/** The device's line, as it can be written back. The kernel would take automatic values for the user's own. */
function settingOf(host: IoCostHost, name: 'model' | 'qos', device: string): string | undefined {
  const lines = readFileSync(controlFile(host, name), 'utf8').split('\n');
  return lines.find((line) => line.startsWith(`${device} `))?.replace(/(ctrl=auto).*/, '$1');
}

function readRecord(dir: string): IoCostRecord | null {
  try {
    const record = JSON.parse(readFileSync(recordPath(dir), 'utf8')) as IoCostRecord;
    return speedParameters.every((name) => record.speed[name] > 0) && Array.isArray(record.replaced) ? record : null;
  } catch {
    return null;
  }
}

/** The controller works on whole disks, so this looks through partitions, LVM, encryption and RAID. */
function disksBelow(link: string): string[] {
  if (!existsSync(link)) throw new Error('the claims are not on a block device, or on a file system such as ZFS');
  const device = realpathSync(link);
  if (existsSync(join(device, 'partition'))) return disksBelow(dirname(device));
  const lower = existsSync(join(device, 'slaves')) ? readdirSync(join(device, 'slaves')) : [];
  if (lower.length === 0) return [readFileSync(join(device, 'dev'), 'utf8').trim()];
  return [...new Set(lower.flatMap((name) => disksBelow(join(device, 'slaves', name))))];
}

/** Takes the device that is mounted, because Btrfs gives its files the number of none. */
function deviceOf(folder: string): string {
  const path = `${realpathSync(folder)}/`;
  const mounts = [
    ...readFileSync('/proc/self/mountinfo', 'utf8').matchAll(/^\d+ \d+ (\S+) \S+ (\S+) .* - \S+ (\S+) /gm),
  ];
  const [, numbers = '', , source = ''] =
    mounts.findLast(([, , point = '']) => path.startsWith(join(point.replaceAll('\\040', ' '), '/'))) ?? [];
  if (!numbers.startsWith('0:') || !source.startsWith('/dev/')) return numbers;
  const { rdev } = statSync(source);
  return `${(rdev >> 8) & 0xfff}:${(rdev & 0xff) | ((rdev >>> 12) & 0xfff00)}`;
}
