// A container's mounts in Docker's terms.

import { access } from 'node:fs/promises';
import type Dockerode from 'dockerode';
import type { ContainerMount } from '../../../cluster/ports.ts';
import { ConfigProblem } from '../shared/non-root.ts';

const propagations = { HostToContainer: 'rslave', Bidirectional: 'rshared' } as const;

/** Docker gives a source an SELinux label only if it is written in the older `Binds` form. */
export async function mountConfig(
  mounts: readonly ContainerMount[],
  relabels: boolean,
): Promise<Pick<Dockerode.HostConfig, 'Mounts' | 'Binds'>> {
  const labelled = mounts.filter(({ relabel, recursiveReadOnly }) => relabels && relabel && !recursiveReadOnly);
  return {
    Mounts: mounts.filter((mount) => !labelled.includes(mount)).map(bindMount),
    ...(labelled.length > 0 && { Binds: await Promise.all(labelled.map(labelledBind)) }),
  };
}

/** `z` is the label that all containers may use, since a pod's containers share its volumes. */
async function labelledBind({ source, target, readOnly, propagation }: ContainerMount): Promise<string> {
  const path = [source, target].find((each) => each.includes(':'));
  if (path !== undefined)
    throw new ConfigProblem(`with SELinux, Docker can't mount a path that contains a colon: ${path}`);
  // In this form, Docker would replace a missing source with an empty directory.
  await access(source).catch(({ code }: NodeJS.ErrnoException) => {
    if (code === 'ENOENT') throw new ConfigProblem(`bind source path does not exist: ${source}`);
  });
  return `${source}:${target}:${readOnly ? 'ro' : 'rw'},z${propagation === undefined ? '' : `,${propagations[propagation]}`}`;
}

export function bindMount({
  source,
  target,
  readOnly,
  recursiveReadOnly,
  propagation,
}: ContainerMount): Dockerode.MountSettings {
  const mount: Dockerode.MountSettings = { Type: 'bind', Source: source, Target: target, ReadOnly: readOnly };
  if (recursiveReadOnly) return { ...mount, BindOptions: { ReadOnlyForceRecursive: true } as never };
  const options = {
    // From API 1.44 on, Docker makes the mounts below a read-only one read-only too.
    ...(readOnly && { ReadOnlyNonRecursive: true }),
    // Docker refuses an explicit `rprivate` for a source that contains its own data directory, such as the host's root.
    ...(propagation !== undefined && { Propagation: propagations[propagation] }),
  };
  return Object.keys(options).length === 0 ? mount : { ...mount, BindOptions: options as never };
}
