// What a host's root file system starts with. It is a disk of its own, which shows nothing of the computer but its
// programs and Shoal, both read-only.

import { randomBytes } from 'node:crypto';
import { chmodSync, cpSync, existsSync, lstatSync, mkdirSync, readlinkSync, realpathSync, statSync } from 'node:fs';
import { symlinkSync, writeFileSync } from 'node:fs';
import { dirname, extname, join } from 'node:path';
import { addressOf, routerNumber } from './network.ts';
import { findProgram, programFolders } from './programs.ts';

const isCheckout = extname(import.meta.filename) === '.ts';
const packageRoot = join(import.meta.dirname, '..', '..', isCheckout ? '.' : '..');

/** The script of the `shoal` command that this process belongs to. */
export const shoalEntry: string = join(import.meta.dirname, '..', 'cli', `shoal${extname(import.meta.filename)}`);

/** On most distributions these are links into /usr. */
const programRoots = ['/bin', '/sbin', '/lib', '/lib64'];

const mountPoints = ['/dev', '/proc', '/sys', '/run', '/var/lib/docker', '/var/lib/images'];
const emptyFolders = ['/etc', '/root', '/tmp', '/var/tmp', '/var/log', '/var/cache'];

/** What the programs need to find their libraries and each other, and to look up names. None of it is secret. */
const copiedSettings = ['ld.so.cache', 'alternatives', 'protocols', 'services', 'mke2fs.conf', 'iproute2'];

/** The computer's folders that a host sees. Parents come first. */
export function sharedFolders(): string[] {
  // npm may have put the package's dependencies beside it.
  const installation = /^.*?\/node_modules(?=\/)/.exec(packageRoot)?.[0] ?? packageRoot;
  const engine = realpathSync(findProgram('dockerd') ?? '/usr/bin');
  const programs = ['/usr', ...programRoots, ...programFolders(), dirname(engine)];
  const wanted = [...programs, installation, join(packageRoot, 'node_modules'), dirname(process.execPath)];
  const folders = [...new Set(wanted.filter((path) => existsSync(path)).map((path) => realpathSync(path)))].sort();
  const shows = (parent: string, folder: string): boolean =>
    folder.startsWith(`${parent}/`) && statSync(parent).dev === statSync(folder).dev;
  return folders.filter((folder) => !folders.some((parent) => shows(parent, folder)));
}

export function writeRootFiles(root: string, name: string, ip: string): void {
  for (const path of [...mountPoints, ...emptyFolders, ...sharedFolders()]) {
    mkdirSync(join(root, path), { recursive: true });
  }
  for (const path of ['/tmp', '/var/tmp']) chmodSync(join(root, path), 0o1777);
  for (const path of programRoots) {
    if (lstatSync(path, { throwIfNoEntry: false })?.isSymbolicLink()) symlinkSync(readlinkSync(path), join(root, path));
  }
  symlinkSync('../run', join(root, 'var/run'));
  symlinkSync('../proc/self/mounts', join(root, 'etc/mtab'));
  for (const path of copiedSettings.map((setting) => join('/etc', setting)).filter((each) => existsSync(each))) {
    cpSync(realpathSync(path), join(root, path), { recursive: true, verbatimSymlinks: true });
  }
  const settings = {
    passwd: 'root:x:0:0:root:/root:/bin/sh\nnobody:x:65534:65534:nobody:/:/bin/false',
    group: 'root:x:0:\nnogroup:x:65534:',
    hostname: name,
    hosts: `127.0.0.1 localhost\n${ip} ${name}`,
    'machine-id': randomBytes(16).toString('hex'),
    'os-release': 'ID=linux\nPRETTY_NAME="Disposable host"',
    // Nothing listens there, so a query for an outside name fails at once.
    'resolv.conf': `nameserver ${addressOf(0, routerNumber)}`,
  };
  for (const [file, text] of Object.entries(settings)) writeFileSync(join(root, 'etc', file), `${text}\n`);
}
