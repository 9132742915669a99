// Manages the cgroup that contains all of a pod's containers. Monitoring agents identify a process's pod by this
// cgroup's name, and pod-level limits are set on it. Container engines manage only the containers' cgroups below it.

import { accessSync, constants, existsSync, mkdirSync, readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { rm, rmdir } from 'node:fs/promises';
import { basename, dirname, join } from 'node:path';
import { cpuPeriodUs, cpuQuotaUs, cpuShares, cpuWeight } from '../../../cluster/objects/values/cgroup-values.ts';
import type { ContainerResources } from '../../../cluster/ports.ts';
import { isLinuxRoot, runTool } from '../../host/command.ts';
import { cgroupRoot, hostCgroups } from './host-cgroups.ts';
import { containerIdsIn } from '../watchdog/processes.ts';
import { label } from './labels.ts';
import type { Labels } from './labels.ts';
import { childCgroupPath, isNamespaceCgroup, podsCgroupPath, unlessStarting } from './namespace-cgroup.ts';
import type { CgroupDriver } from './namespace-cgroup.ts';

export type { CgroupDriver };

export function canCreatePodCgroups(): boolean {
  const { isV2, missing } = hostCgroups();
  if (!isLinuxRoot() || missing.includes('cpu') || missing.includes('memory')) return false;
  try {
    accessSync(isV2 ? cgroupRoot : join(cgroupRoot, 'memory'), constants.W_OK);
    return true;
  } catch {
    return false;
  }
}

/** The pod's cgroup path within `parent`, its namespace's cgroup. Earlier releases had none of those. */
export function podCgroupPath(driver: CgroupDriver, uid: string, parent: string = podsCgroupPath(driver)): string {
  return childCgroupPath(parent, `pod${uid.replace(driver === 'systemd' ? /\W/g : /[^\w-]/g, '_')}`);
}

/** Whether the path is a pod's cgroup. Also matches the paths of earlier releases, which have fewer levels. */
export const isPodCgroup = (path: string): boolean => /^(shoal-(kubepods-(ns[a-z]+-)?)?)?pod/.test(basename(path));

/** The pods whose weight the kubelet sets, because it depends on the node's other pods. */
const takenOver = new Set<string>();

/** Keeps `weighPodOf` from changing the pod's weight from now on. */
export function takeOverWeight(path: string): void {
  if (isPodCgroup(path)) takenOver.add(path);
}

export async function createPodCgroup(
  path: string,
  resources: ContainerResources,
  root: string = cgroupRoot,
): Promise<void> {
  const { isV2 } = hostCgroups(root),
    { memoryLimitBytes: memory } = resources;
  const shares = cpuShares(resources.cpuRequestMilli),
    quotaUs = cpuQuotaUs(resources.cpuLimitMilli);
  const weight = cpuWeight(shares);
  if (path.endsWith('.slice')) {
    return systemctl(
      'set-property',
      '--runtime',
      basename(path),
      isV2 ? `CPUWeight=${weight}` : `CPUShares=${shares}`,
      ...(quotaUs > 0 ? [`CPUQuota=${Math.ceil((100 * quotaUs) / cpuPeriodUs)}%`] : []),
      ...(memory > 0 ? [`MemoryMax=${memory}`, 'MemorySwapMax=0'] : []),
    );
  }
  const files = isV2
    ? { 'cpu.weight': weight, 'cpu.max': `${quotaUs || 'max'} ${cpuPeriodUs}`, 'memory.max': memory || 'max' }
    : {
        'cpu.shares': shares,
        'cpu.cfs_period_us': cpuPeriodUs,
        'cpu.cfs_quota_us': quotaUs || -1,
        'memory.limit_in_bytes': memory || -1,
      };
  const dirOf = (file: string): string => join(root, isV2 ? '' : (file.split('.')[0] ?? ''), path);
  for (const file of Object.keys(files)) mkdirSync(dirOf(file), { recursive: true });
  if (isV2)
    for (const parent of ancestorsOf(path)) writeFileSync(join(root, parent, 'cgroup.subtree_control'), '+cpu +memory');
  for (const [file, value] of Object.entries(files)) writeFileSync(join(dirOf(file), file), String(value));
  // Only hosts that account for swap have these.
  const [swapFile, swap] = isV2 ? ['memory.swap.max', 0] : ['memory.memsw.limit_in_bytes', memory];
  if (memory > 0 && existsSync(join(dirOf(swapFile), swapFile)))
    writeFileSync(join(dirOf(swapFile), swapFile), String(swap));
}

/** The path's ancestors, starting with the root. */
const ancestorsOf = (path: string): string[] => (path === '/' ? [] : [...ancestorsOf(dirname(path)), dirname(path)]);

/**
 * Sets the CPU weight of a pod without pod-level resources from the sum of its containers' shares. The kernel compares
 * weights only among sibling cgroups, so the containers' weights alone have no effect between pods. If the update
 * fails, as when a container exits meanwhile, the pod keeps its old weight until the next call.
 *
 * `sharesOf` asks the engine. On cgroup v2, the containers' own weights don't add up, because newer versions of runc
 * derive them from the shares along a curve.
 */
export async function weighPodOf(
  container: Labels,
  sharesOf: (id: string) => Promise<number>,
  root: string = cgroupRoot,
): Promise<void> {
  const { [label.weighedCgroup]: path = '', [label.sandbox]: sandbox } = container;
  if (!isPodCgroup(path) || takenOver.has(path)) return;
  const { isV2 } = hostCgroups(root);
  const dir = join(root, isV2 ? '' : 'cpu', path);
  const [file, property] = isV2 ? ['cpu.weight', 'CPUWeight'] : ['cpu.shares', 'CPUShares'];
  const read = (name: string): number => Number(readFileSync(join(dir, name, file), 'utf8'));
  const sharesIn = async (name: string): Promise<number> => {
    const id = containerIdsIn(name).find((each) => each !== sandbox);
    if (id === undefined) return 0;
    return isV2 ? sharesOf(id) : read(name);
  };
  try {
    const all = await Promise.all(readdirSync(dir).map(sharesIn));
    const sum = all.reduce((total, each) => total + each, 0);
    const shares = Math.min(cpuShares(Infinity), sum);
    const weight = isV2 ? cpuWeight(shares) : shares;
    if (shares === 0 || weight === read('.')) return;
    if (path.endsWith('.slice')) await systemctl('set-property', '--runtime', basename(path), `${property}=${weight}`);
    else writeFileSync(join(dir, file), String(weight));
  } catch {
    // Ignore the error: the container is running, so its start must not be reported as failed.
  }
}

/**
 * Leaves a cgroup that still has containers, as it does when the pod has a newer sandbox. The namespace's cgroup goes
 * with its last pod.
 */
export async function removePodCgroup(path: string): Promise<void> {
  if (!isPodCgroup(path) || directoriesOf(path).some(hasContainers)) return;
  await removeCgroup(path);
  takenOver.delete(path);
  const parent = dirname(path);
  if (isNamespaceCgroup(parent) && directoriesOf(parent).every((dir) => childrenOf(dir).length === 0))
    await unlessStarting(parent, () => removeCgroup(parent));
}

/** On cgroup v1, a cgroup has a directory in each hierarchy. */
function directoriesOf(path: string): string[] {
  return (hostCgroups().isV2 ? [''] : readdirSync(cgroupRoot))
    .map((controller) => join(cgroupRoot, controller, path))
    .filter(existsSync);
}

async function removeCgroup(path: string): Promise<void> {
  const dirs = directoriesOf(path);
  if (path.endsWith('.slice')) {
    // Ignore a failure, as during a shutdown: a leftover empty slice must not block the pod's termination.
    if (dirs.length > 0) await runTool('systemctl', ['stop', basename(path)]);
    // Delete the drop-ins that `set-property` wrote. `systemctl revert` would do so too, but reloads systemd each time.
    await rm(`/run/systemd/system.control/${basename(path)}.d`, { recursive: true, force: true });
  }
  // Remove the directories even for a slice: on cgroup v1, runc also creates them in hierarchies that systemd doesn't
  // manage.
  for (const dir of dirs) {
    for (const empty of [...childrenOf(dir), dir]) await rmdir(empty).catch(ignoreGoneOrBusy);
  }
}

/** Whether any child cgroup has processes. A failed start or a killed engine may leave an empty cgroup behind. */
function hasContainers(dir: string): boolean {
  return childrenOf(dir).some((child) => {
    const processes = unlessGone(() => readFileSync(join(child, 'cgroup.procs'), 'utf8'));
    return Boolean(processes) || hasContainers(child);
  });
}

function childrenOf(dir: string): string[] {
  const entries = unlessGone(() => readdirSync(dir, { withFileTypes: true })) ?? [];
  return entries.filter((entry) => entry.isDirectory()).map(({ name }) => join(dir, name));
}

function unlessGone<Result>(read: () => Result): Result | undefined {
  try {
    return read();
  } catch (error) {
    ignoreGoneOrBusy(error);
    return undefined;
  }
}

function ignoreGoneOrBusy(error: unknown): void {
  if (!['ENOENT', 'ENODEV', 'EBUSY'].includes((error as NodeJS.ErrnoException).code ?? '')) throw error;
}

async function systemctl(...args: string[]): Promise<void> {
  const { ok, error } = await runTool('systemctl', args);
  if (!ok) throw new Error(`systemctl ${args[0]} failed for the pod's cgroup: ${error}`);
}
