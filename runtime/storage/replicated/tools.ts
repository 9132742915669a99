// The programs that replicated volumes need, and the packages that have them.

import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { defectText } from '../../host/defect.ts';
import type { Defect } from '../../host/defect.ts';
import { volumeEngineLimits } from '../../../cluster/limits/volume-engine.ts';
import { isLinuxRoot, runTool } from '../../host/command.ts';
import { toolEnvironment } from '../../host/launcher.ts';

const packages = {
  'qemu-storage-daemon': 'qemu-system-common',
  'qemu-img': 'qemu-utils',
  'qemu-io': 'qemu-utils',
  'qemu-nbd': 'qemu-utils',
  'mkfs.ext4': 'e2fsprogs',
  resize2fs: 'e2fsprogs',
  e2fsck: 'e2fsprogs',
  dumpe2fs: 'e2fsprogs',
  losetup: 'mount',
  blkid: 'util-linux',
  fallocate: 'util-linux',
};

const redHatPackages: Readonly<Record<string, string>> = {
  'qemu-system-common': 'qemu-img',
  'qemu-utils': 'qemu-img',
  mount: 'util-linux',
};

/** Why this node can't hold or mount a replicated volume, or null if it can. Starts no process. */
export function engineDefect(): Defect | null {
  if (!isLinuxRoot()) return { problem: 'replicated volumes need root on Linux', fix: 'run the peer as root' };
  const path = toolEnvironment()['PATH']?.split(':') ?? [];
  const missing = Object.entries(packages).filter(
    ([program]) => !path.some((directory) => existsSync(join(directory, program))),
  );
  if (missing.length === 0) return null;
  const renamed = existsSync('/etc/redhat-release') ? redHatPackages : {};
  const names = [...new Set(missing.map(([, name]) => renamed[name] ?? name))];
  return {
    problem: `replicated volumes need ${missing.map(([program]) => program).join(', ')}`,
    fix: `install the package${names.length === 1 ? '' : 's'} ${names.join(' and ')}`,
  };
}

/** The same as one line. */
export function engineProblem(): string | null {
  const defect = engineDefect();
  return defect && defectText(defect);
}

/** Runs a program in a process of its own, so that a disk or a mount that hangs never holds the peer. */
export const tool = (program: string, ...args: string[]): Promise<string> =>
  toolWithin(volumeEngineLimits.toolTimeoutMs, program, ...args);

/** For a program that waits for a stalled volume. Killing the front ends it. */
export const patientTool = (program: string, ...args: string[]): Promise<string> =>
  toolWithin(timerMsMax, program, ...args);

/**
 * A command that makes directories and their parents. Some versions of `mkdir -m` would change the mode of a directory
 * that exists.
 */
export const mkdirCommand = (mode: number, ...paths: string[]): [string, ...string[]] => [
  'sh',
  '-c',
  'umask "$0" && exec mkdir -p "$@"',
  (0o777 & ~mode).toString(8),
  ...paths,
];

export const timerMsMax = 2 ** 31 - 1;

export async function toolWithin(timeoutMs: number, program: string, ...args: string[]): Promise<string> {
  const { ok, output, error } = await runTool(program, args, timeoutMs);
  if (ok) return output;
  // qemu-io reports a failed request on its standard output, and QEMU's messages repeat all options of an image.
  const reason = (program === 'qemu-io' && output.includes('failed') ? output : error).replace(
    /json:\{\S+\}/,
    'the export',
  );
  throw new Error(`${reason.startsWith(program) ? '' : `${program}: `}${reason.replace(/\s+/g, ' ').slice(0, 400)}`);
}

const flushScript = `const fs = require('fs');
try { for (const path of process.argv.slice(1)) fs.fsyncSync(fs.openSync(path, 'r')); }
catch ({ message }) { console.error(message); process.exitCode = 1; }`.replaceAll('\n', ' ');

/** Flushes files, directories or devices. The `sync` of uutils would flush the whole host instead, and hide errors. */
export const flushPaths = (
  paths: readonly string[],
  timeoutMs: number = volumeEngineLimits.toolTimeoutMs,
): Promise<string> => toolWithin(timeoutMs, process.execPath, '--eval', flushScript, ...paths);
