// Looks devices up in Container Device Interface (CDI) specifications, for engines that can't.

import { readdir, readFile, stat } from 'node:fs/promises';
import { join } from 'node:path';
import { parse } from 'yaml';
import { deviceLimits } from '../../../cluster/limits/devices.ts';
import { at, fieldsOf, listAt, textAt, textsAt } from '../../../cluster/objects/fields.ts';
import { decodeText } from '../../../cluster/objects/values/text.ts';
import type { Allocation } from './messages.ts';

type Edits = Pick<Allocation, 'env' | 'mounts' | 'devices'>;

const supported = ['env', 'deviceNodes', 'mounts'];

/** `names` have the form `vendor/class=device`. A later directory takes precedence. */
export async function resolveCdi(names: readonly string[], dirs: readonly string[]): Promise<Edits[]> {
  const problems: string[] = [],
    specs = (await readSpecs(dirs, problems)).reverse();
  return names.flatMap((name) => {
    for (const spec of specs) {
      const device = listAt(spec, 'devices').find((each) => `${textAt(spec, 'kind')}=${textAt(each, 'name')}` === name);
      if (device !== undefined) return [device, spec].map((each) => editsOf(at(each, 'containerEdits'), name));
    }
    throw new Error([`no specification in ${dirs.join(' or ')} has the CDI device ${name}`, ...problems].join('; '));
  });
}

/** The names of all devices, sorted. Files that can't be read are skipped. */
export async function listCdi(dirs: readonly string[]): Promise<string[]> {
  const names = (await readSpecs(dirs, [])).flatMap((spec) =>
    listAt(spec, 'devices').map((device) => `${textAt(spec, 'kind')}=${textAt(device, 'name')}`),
  );
  return [...new Set(names)].sort();
}

async function readSpecs(dirs: readonly string[], problems: string[]): Promise<unknown[]> {
  const specs: unknown[] = [];
  for (const dir of dirs) {
    const names = await readdir(dir).catch(({ code, message }: NodeJS.ErrnoException) => {
      if (code !== 'ENOENT') problems.push(message);
      return [];
    });
    for (const path of names
      .filter((name) => /\.(json|yaml)$/.test(name))
      .sort()
      .map((name) => join(dir, name))) {
      await readSpec(path).then(
        (spec) => specs.push(spec),
        (error: Error) => problems.push(`${path}: ${error.message.split('\n')[0]}`),
      );
    }
  }
  return specs;
}

async function readSpec(path: string): Promise<unknown> {
  const stats = await stat(path);
  if (!stats.isFile() || stats.size > deviceLimits.cdiFileBytesMax)
    throw new Error(`not a file of up to ${deviceLimits.cdiFileBytesMax} bytes`);
  const text = decodeText(await readFile(path));
  if (text === null) throw new Error('not valid UTF-8 or UTF-16');
  // A device is often named by a bare number.
  return parse(text, { schema: 'failsafe', logLevel: 'error' });
}

function editsOf(edits: unknown, name: string): Edits {
  const mounts = listAt(edits, 'mounts');
  const beyond = [
    ...Object.keys(fieldsOf(edits)).filter(
      (key) => !supported.includes(key) && Object.keys(at(edits, key) ?? {}).length > 0,
    ),
    ...mounts
      .map((mount) => textAt(mount, 'type'))
      .filter((type) => !['', 'bind', 'none'].includes(type))
      .map((type) => `a ${type} mount`),
  ];
  if (beyond.length > 0) {
    throw new Error(
      `the CDI device ${name} needs ${beyond.join(', ')}, which takes an engine with CDI: containerd 2 or Docker 28.2`,
    );
  }
  return {
    env: Object.fromEntries(
      textsAt(edits, 'env').map((pair) => [pair.replace(/=.*/s, ''), pair.replace(/^[^=]*=?/, '')]),
    ),
    mounts: mounts.map((mount) => ({
      source: textAt(mount, 'hostPath'),
      target: textAt(mount, 'containerPath'),
      readOnly: textsAt(mount, 'options').includes('ro'),
    })),
    devices: listAt(edits, 'deviceNodes').map((node) => ({
      source: textAt(node, 'hostPath') || textAt(node, 'path'),
      target: textAt(node, 'path'),
      permissions: textAt(node, 'permissions'),
    })),
  };
}
