// A pod's /etc/hostname. Since version 28, Docker writes none for a sandbox whose networking is turned off.

import { existsSync } from 'node:fs';
import { chmod, mkdir, rm, writeFile } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import type { ContainerMount, ContainerSpec } from '../../../cluster/ports.ts';
import { inTurn } from '../shared/termination-message.ts';

const target = '/etc/hostname';
const pathOf = (dir: string, sandbox: string): string => join(dir, 'hostnames', sandbox);

export function writeHostnameFile(dir: string, sandbox: string, hostname: string): Promise<void> {
  const path = pathOf(dir, sandbox);
  return inTurn(async () => {
    await mkdir(dirname(path), { recursive: true });
    await writeFile(path, `${hostname}\n`);
    await chmod(path, 0o644);
  });
}

/** The mount of /etc/hostname. Empty if Docker provides the file, or the container mounts its own. */
export function hostnameMounts(dir: string, { sandbox, mounts = [], security }: ContainerSpec): ContainerMount[] {
  const source = pathOf(dir, sandbox);
  if (!existsSync(source) || mounts.some((mount) => mount.target === target)) return [];
  return [{ source, target, readOnly: security?.readOnlyRoot === true, relabel: true }];
}

export const removeHostnameFile = (dir: string, sandbox: string): Promise<void> =>
  inTurn(() => rm(pathOf(dir, sandbox), { force: true }));
