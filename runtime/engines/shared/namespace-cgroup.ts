// Names the cgroup that holds a namespace's pods, and keeps its removal from racing with the start of a new pod.

import { createHash } from 'node:crypto';
import { basename, dirname } from 'node:path';

export type CgroupDriver = 'systemd' | 'cgroupfs';

/** Where a kubelet with `--cgroup-root=/shoal` puts its pods. A real kubelet would kill unknown pods in /kubepods. */
export const podsCgroupPath = (driver: CgroupDriver): string =>
  driver === 'systemd' ? '/shoal.slice/shoal-kubepods.slice' : '/shoal/kubepods';

/** It has no `p`, so that no name contains "pod". */
const alphabet = 'ghijklmnqrstuvwx';
const nameLength = 12;

/**
 * The namespace's cgroup takes the place of a kubelet's `burstable`, and like that is one word of letters. Monitoring
 * agents find a pod by "pod" or by hex digits in the path, and a dash in a slice's name would begin another level. So
 * the name is a hash. It includes the peer, because several can share a host.
 */
export function namespaceCgroupPath(driver: CgroupDriver, owner: string, namespace: string): string {
  const digest = createHash('sha256').update(`${owner}/${namespace}`).digest('hex').slice(0, nameLength);
  const name = `ns${digest.replace(/./g, (digit) => alphabet.charAt(parseInt(digit, 16)))}`;
  return childCgroupPath(podsCgroupPath(driver), name);
}

export const isNamespaceCgroup = (path: string): boolean =>
  new RegExp(`^(shoal-kubepods-)?ns[${alphabet}]{${nameLength}}(\\.slice)?$`).test(basename(path));

/** A slice's name repeats those of its ancestors. */
export const childCgroupPath = (parent: string, name: string): string =>
  parent.endsWith('.slice') ? `${parent}/${basename(parent, '.slice')}-${name}.slice` : `${parent}/${name}`;

/** The path of the slice with this name. Any other cgroup is named by its path already. */
export function pathOfSlice(name: string): string {
  if (!name.endsWith('.slice')) return name;
  const [top, ...levels] = basename(name, '.slice').split('-');
  return levels.reduce(childCgroupPath, `/${top}.slice`);
}

/** The numbers of pods that are starting, and the removals that are under way, by the namespace's cgroup. */
const starts = new Map<string, number>();
const removals = new Map<string, Promise<void>>();

/** Runs `start`, which creates the pod's cgroup. Stopping the namespace's slice meanwhile would kill the new pod. */
export async function startingIn<Result>(podCgroup: string, start: () => Promise<Result>): Promise<Result> {
  const parent = dirname(podCgroup);
  starts.set(parent, (starts.get(parent) ?? 0) + 1);
  try {
    await removals.get(parent)?.catch(() => undefined);
    return await start();
  } finally {
    const left = (starts.get(parent) ?? 1) - 1;
    if (left === 0) starts.delete(parent);
    else starts.set(parent, left);
  }
}

/** Runs `remove`, unless a pod is starting in the namespace's cgroup. */
export async function unlessStarting(path: string, remove: () => Promise<void>): Promise<void> {
  if (starts.has(path)) return;
  const removal = removals.get(path) ?? remove().finally(() => removals.delete(path));
  removals.set(path, removal);
  await removal;
}
