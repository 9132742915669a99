// Plans a container's view of the host's files: the host's root, with its volumes mounted on top.
//
// Mount points are not created on the host. A directory that lacks one is covered by a stand-in, which has the mount
// point and into which each of the directory's real entries is bound. The one exception is an empty /run/secrets, which
// mount-namespace.ts creates on the host.

import {
  chmodSync,
  closeSync,
  existsSync,
  mkdirSync,
  openSync,
  readdirSync,
  readlinkSync,
  realpathSync,
  statSync,
  symlinkSync,
} from 'node:fs';
import { basename, dirname, join, relative } from 'node:path';
import { volumeLimits } from '../../../cluster/limits/volumes.ts';
import { pathSegments } from '../../../cluster/objects/volumes.ts';
import type { ContainerMount } from '../../../cluster/ports.ts';
import { isWithin } from '../../storage/volumes/mounts.ts';
import { existingAncestor } from '../../host/existing-ancestor.ts';

export interface Bind {
  readonly source: string;
  readonly target: string;
  readonly readOnly?: boolean;
  /** The host may delete the source before it is mounted. */
  readonly mayVanish?: boolean;
}

/** Creates the stand-ins in `scratch`, and returns the bind mounts in the order in which to make them. */
export function planBinds(mounts: readonly ContainerMount[], scratch: string): Bind[] {
  const volumes = resolveTargets(mounts);
  const standIns = new Map<string, string>();
  for (const [i, { source, target }] of volumes.entries()) {
    const outer = volumes.slice(0, i).findLast((each) => isWithin(target, each.target));
    if (outer !== undefined) {
      createMountPoint(outer.source, relative(outer.target, target), source);
    } else if (!existsSync(target)) {
      const parent = existingAncestor(target);
      const standIn = standIns.get(parent) ?? join(scratch, String(standIns.size));
      standIns.set(parent, standIn);
      mkdirSync(standIn, { recursive: true });
      createMountPoint(standIn, relative(parent, target), source);
    }
  }
  const covers = [...standIns]
    .sort(([a], [b]) => a.length - b.length)
    .flatMap(([real, standIn]) => cover(real, standIn));
  return [...(standIns.has('/') ? [] : [{ source: '/', target: '/' }]), ...covers, ...volumes];
}

/** Where the host has what the container sees at `path`. */
export function hostPathOf(path: string, mounts: readonly ContainerMount[]): string {
  const [innermost] = mounts
    .filter(({ target }) => isWithin(path, target))
    .sort((a, b) => b.target.length - a.target.length);
  return innermost === undefined ? path : join(innermost.source, relative(innermost.target, path));
}

/** Follows the host's links, such as /var/run, and puts outer mounts first. */
function resolveTargets(mounts: readonly ContainerMount[]): ContainerMount[] {
  const resolve = (path: string): string => {
    const inVolume = mounts.some(({ target }) => target !== path && isWithin(path, target));
    return !inVolume && existsSync(path) ? realpathSync(path) : join(resolve(dirname(path)), basename(path));
  };
  return mounts
    .map((mount) => ({ ...mount, target: resolve(mount.target) }))
    .sort((a, b) => a.target.length - b.target.length);
}

function createMountPoint(root: string, path: string, source: string): void {
  const segments = pathSegments(path);
  let at = root;
  for (const [i, segment] of segments.entries()) {
    at = join(at, segment);
    if (!existsSync(at)) {
      createEntry(at, i < segments.length - 1 || statSync(source).isDirectory());
      chmodSync(at, 0o755);
    }
    if (!isWithin(realpathSync(at), realpathSync(root)))
      throw new Error(`${path} leads outside the volume that it is in`);
  }
}

function cover(directory: string, standIn: string): Bind[] {
  const entries = readdirSync(directory, { withFileTypes: true });
  if (entries.length > volumeLimits.standInEntriesMax) {
    throw new Error(`${directory} has too many entries to add a mount point to; create the mount point on the node`);
  }
  const binds: Bind[] = [{ source: standIn, target: directory }];
  for (const entry of entries) {
    const real = join(directory, entry.name);
    const copy = join(standIn, entry.name);
    if (existsSync(copy)) continue;
    if (entry.isSymbolicLink()) {
      symlinkSync(readlinkSync(real), copy);
    } else {
      createEntry(copy, entry.isDirectory());
      binds.push({ source: real, target: real, mayVanish: true });
    }
  }
  chmodSync(standIn, statSync(directory).mode | 0o700);
  return binds;
}

function createEntry(path: string, isDirectory: boolean): void {
  try {
    if (isDirectory) mkdirSync(path);
    else closeSync(openSync(path, 'wx'));
  } catch (error) {
    // Another container's plan may have created the same mount point meanwhile.
    if ((error as NodeJS.ErrnoException).code !== 'EEXIST' || !existsSync(path)) throw error;
  }
}
