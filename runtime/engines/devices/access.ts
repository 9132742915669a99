// Turns device plugins' answers into additions to a container's spec.

import type { DeviceAccess } from '../../../cluster/ports/devices.ts';
import type { GrantedAccess } from './allocator.ts';
import { resolveCdi } from './cdi.ts';

const isCdi = ([key]: readonly [string, string]): boolean => key.startsWith('cdi.k8s.io/');

/** With `cdiDirs`, CDI devices are looked up here, because the engine can't. */
export async function accessOf(
  allocations: readonly GrantedAccess[],
  cdiDirs: readonly string[] | null,
): Promise<DeviceAccess> {
  const annotations = allocations.flatMap((each) => Object.entries(each.annotations));
  const names = [
    ...new Set([
      ...allocations.flatMap(({ cdiDevices }) => cdiDevices.map(({ name }) => name)),
      ...annotations.filter(isCdi).flatMap(([, list]) => list.split(',')),
    ]),
  ];
  const parts = [...allocations, ...(cdiDirs === null || names.length === 0 ? [] : await resolveCdi(names, cdiDirs))];
  const groups = [...new Set(allocations.flatMap((each) => each.groups ?? []))];
  return {
    ...(groups.length > 0 && { groups }),
    env: firstBy(
      'name',
      parts.flatMap(({ env }) => Object.entries(env).map(([name, value]) => ({ name, value }))),
    ),
    mounts: firstBy(
      'target',
      parts.flatMap(({ mounts }) => mounts),
    ),
    devices: firstBy(
      'target',
      parts
        .flatMap(({ devices }) => devices)
        .map(({ source, target, permissions }) => ({
          source,
          target: target || source,
          permissions: permissions || 'rwm',
        })),
    ),
    annotations: Object.fromEntries(annotations.filter((each) => !isCdi(each))),
    cdiDevices: cdiDirs === null ? names : [],
  };
}

/** Several devices often need the same file, and an engine refuses to mount it twice. */
const firstBy = <Item>(key: keyof Item, items: readonly Item[]): Item[] =>
  items.filter((item, at) => items.findIndex((other) => other[key] === item[key]) === at);
