// The Node that a release brings, for either architecture.

import { createHash } from 'node:crypto';
import { readFileSync, renameSync } from 'node:fs';
import { join } from 'node:path';
import { npmPack } from './programs.ts';
import { unpackPackage } from './archives.ts';

export const architectures = ['amd64', 'arm64'] as const;
export type Architecture = (typeof architectures)[number];

/** As Node and npm name them. */
export const cpus: Readonly<Record<Architecture, string>> = { amd64: 'x64', arm64: 'arm64' };

/** The tests run on `node` in package.json, so the two must agree. */
export const nodeVersion = '26.15.1';

/** From `npm view node-linux-CPU@VERSION dist.integrity`. The lock file doesn't cover these packages. */
const integrity: Readonly<Record<Architecture, string>> = {
  amd64: 'sha512-82fwYN3CqtVzekJVN9X42nvUc15qwR7kfgT0+njmxH/edUbwyqicOE+8pZ0CMxFqb1lZRi6kUjpoN7JQ5fkmLQ==',
  arm64: 'sha512-NK7EaNKQmgpHGI3bk48eZsXdgLUlg5Bj3kFw0xZqdDcNnZqlIZzcmUeR9NmMTIanFSIpVzrcTi9zOzfdFoyxFQ==',
};

/** Puts `bin/node` into the tree, and returns Node's license. */
export async function installNode(arch: Architecture, tree: string, work: string): Promise<string> {
  const name = `node-linux-${cpus[arch]}@${nodeVersion}`,
    tarball = npmPack(name, work);
  const found = `sha512-${createHash('sha512').update(readFileSync(tarball)).digest('base64')}`;
  if (found !== integrity[arch]) throw new Error(`${name} has the checksum ${found}; expected ${integrity[arch]}`);
  await unpackPackage(tarball, work, ['bin/node', 'LICENSE']);
  renameSync(join(work, 'bin'), join(tree, 'bin'));
  return readFileSync(join(work, 'LICENSE'), 'utf8');
}
