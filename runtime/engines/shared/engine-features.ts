// What an engine can do that depends on its version and its host.

import { release } from 'node:os';
import type { EngineFeature } from '../../../cluster/ports/engine-capabilities.ts';

/** Compares the first two numbers. */
export function isAtLeast(version: string, major: number, minor: number = 0): boolean {
  const [found = 0, second = 0] = version.match(/\d+/g)?.map(Number) ?? [];
  return found > major || (found === major && second >= minor);
}

/** The kernels that these need: for `mount_setattr`, and for ID-mapped mounts of tmpfs. */
const kernels: Partial<Record<EngineFeature, readonly [number, number]>> = {
  RecursiveReadOnlyMounts: [5, 12],
  UserNamespaces: [6, 3],
};

export function featureList(
  offered: Partial<Record<EngineFeature, boolean>>,
  kernel: string = release(),
): EngineFeature[] {
  return (Object.keys(offered) as EngineFeature[])
    .filter((name) => offered[name] && isAtLeast(kernel, ...(kernels[name] ?? [0, 0])))
    .sort();
}
