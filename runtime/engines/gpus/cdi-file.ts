// The CDI file through which the engine hands NVIDIA's cards to containers.
//
// It names each library by its version, and each device by numbers that the kernel chooses when a module loads. A stale
// file keeps containers from starting, so it is checked before each one.

import { existsSync } from 'node:fs';
import { mkdir, readdir, readFile, stat, symlink } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { at, listAt, numberAt, textAt } from '../../../cluster/objects/fields.ts';
import { replaceFile } from '../../host/replace-file.ts';
import { messageOf } from '../shared/errors.ts';
import { nvidiaTool } from './nvidia-smi.ts';
import type { NvidiaTool } from './nvidia-smi.ts';

export type CdiFileState =
  /** `groups` own device files that not everyone may open. */
  | { readonly state: 'ready'; readonly groups: readonly number[] }
  | { readonly state: 'toolkit-missing' | 'toolkit-failed'; readonly detail: string };

/** `driver` is any text that changes with the driver's version and its cards. Calls must not overlap. */
export type CdiFile = (driver: string) => Promise<CdiFileState>;

export const cdiNameOf = (uuid: string): string => `shoal.dev/gpu=${uuid}`;

const generate = [
  'cdi',
  'generate',
  '--format=json',
  '--vendor=shoal.dev',
  '--class=gpu',
  '--device-name-strategy=uuid',
];

interface Written {
  readonly text: string;
  readonly circumstances: string;
  readonly paths: readonly string[];
  readonly groups: readonly number[];
}

export function createCdiFile(root = '/', toolkit: NvidiaTool = nvidiaTool('nvidia-ctk')): CdiFile {
  const path = join(root, 'var/run/cdi/shoal-gpu.json');
  const modprobe = nvidiaTool('nvidia-modprobe');
  let written: Written | null = null;

  async function isCurrent({ text, circumstances, paths }: Written, now: string): Promise<boolean> {
    if (circumstances !== now || !paths.every((each) => existsSync(join(root, each)))) return false;
    return text === (await readFile(path, 'utf8').catch(() => null));
  }

  async function write(output: string, circumstances: string): Promise<Written> {
    const { spec, groups } = withoutGroups(output);
    const edits = [spec, ...listAt(spec, 'devices')].map((each) => at(each, 'containerEdits'));
    const all = (field: string): unknown[] => edits.flatMap((each) => listAt(each, field));
    const text = JSON.stringify(spec);
    await mkdir(dirname(path), { recursive: true });
    replaceFile(path, text, { mode: 0o644, durable: false });
    await linkByNumber(root, all('deviceNodes'));
    const paths = [...all('mounts'), ...all('hooks'), ...all('deviceNodes')].map(hostPathOf);
    return { text, circumstances, paths: [...new Set(paths)], groups };
  }

  return async (driver) => {
    // The first CUDA program on the host would create this file. One in a container can't.
    if (!existsSync(join(root, 'dev/nvidia-uvm'))) await modprobe(['-u', '-c=0']);
    const circumstances = JSON.stringify([driver, await deviceNumbers(root)]);
    if (written !== null && (await isCurrent(written, circumstances)))
      return { state: 'ready', groups: written.groups };
    written = null;
    const answer = await toolkit(generate);
    if (!answer.ok)
      return { state: answer.state === 'missing' ? 'toolkit-missing' : 'toolkit-failed', detail: answer.detail };
    try {
      written = await write(answer.output, circumstances);
      return { state: 'ready', groups: written.groups };
    } catch (error) {
      return { state: 'toolkit-failed', detail: `can't write ${path}: ${messageOf(error)}` };
    }
  };
}

const hostPathOf = (edit: unknown): string => textAt(edit, 'hostPath') || textAt(edit, 'path');

/** Docker 25 to 27.0 and containerd 1.7 reject a whole file of CDI 0.7, which the toolkit needs only for these groups. */
function withoutGroups(output: string): { spec: unknown; groups: number[] } {
  const groups = new Set<number>();
  const spec: unknown = JSON.parse(output, (key, value: unknown) => {
    if (key === 'cdiVersion' && value === '0.7.0') return '0.6.0';
    if (key !== 'additionalGids') return value;
    for (const group of value as number[]) groups.add(group);
    return undefined;
  });
  return { spec, groups: [...groups] };
}

async function deviceNumbers(root: string): Promise<[string, number | undefined][]> {
  const dir = join(root, 'dev');
  const names = (await readdir(dir)).filter((name) => name.startsWith('nvidia')).sort();
  return Promise.all(names.map(async (name) => [name, (await stat(join(dir, name)).catch(() => null))?.rdev]));
}

/**
 * runc 1.1.3 to 1.1.6 tells systemd only of devices that have a link in /dev/char, and NVIDIA's driver makes none. A
 * container would lose the others at the next `systemctl daemon-reload`.
 */
async function linkByNumber(root: string, devices: readonly unknown[]): Promise<void> {
  const dir = join(root, 'dev/char');
  for (const device of devices.filter((each) => numberAt(each, 'major') !== undefined)) {
    const link = join(dir, `${numberAt(device, 'major')}:${numberAt(device, 'minor') ?? 0}`);
    // The link may exist, and other versions of runc do without.
    await symlink(hostPathOf(device), link).catch(() => undefined);
  }
}
