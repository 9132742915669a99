// Wraps a staged tree into a Debian package. It installs the command only; `shoal install` makes a peer of it.

import { chmodSync, mkdirSync, readFileSync, renameSync, symlinkSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { buildSync } from 'esbuild';
import type { Architecture } from './node-binary.ts';
import { sourceDate } from './programs.ts';
import { licensesFile } from './tree.ts';
import { writeArchive } from './archives.ts';

export interface DebianOptions {
  /** Is moved into the package. */
  readonly tree: string;
  readonly arch: Architecture;
  readonly version: string;
  /** A folder to create, for the package's contents. */
  readonly root: string;
  readonly file: string;
}

export async function writeDebianPackage({ tree, arch, version, root, file }: DebianOptions): Promise<void> {
  const controlDir = `${root}-control`;
  mkdirSync(controlDir);
  for (const folder of ['usr/bin', 'usr/lib', 'usr/share/doc/shoal'])
    mkdirSync(join(root, folder), { recursive: true });
  const copyright = ['LICENSE', licensesFile].map((name) => readFileSync(join(tree, name), 'utf8')).join('\n');
  writeFileSync(join(root, 'usr/share/doc/shoal/copyright'), copyright);
  renameSync(tree, join(root, 'usr/lib/shoal'));
  symlinkSync('../lib/shoal/runtime/cli/shoal', join(root, 'usr/bin/shoal'));
  for (const script of ['preinst', 'postinst', 'prerm']) {
    writeFileSync(join(controlDir, script), maintainerScript(script));
    chmodSync(join(controlDir, script), 0o755);
  }
  const bytes = await writeArchive(root, '.', `${root}.tar.gz`);
  writeFileSync(join(controlDir, 'control'), control(version, arch, Math.ceil(bytes / 1024)));
  await writeArchive(controlDir, '.', `${controlDir}.tar.gz`);
  const members = [
    member('debian-binary', Buffer.from('2.0\n')),
    member('control.tar.gz', readFileSync(`${controlDir}.tar.gz`)),
    member('data.tar.gz', readFileSync(`${root}.tar.gz`)),
  ];
  writeFileSync(file, Buffer.concat([Buffer.from('!<arch>\n'), ...members.flat()]));
}

export const maintainerScript = (name: string): string =>
  readFileSync(join(import.meta.dirname, 'debian-scripts', name), 'utf8').replace('@CHECK@', bundledCheck);

/** The oldest packages have Node 24. */
function bundledCheck(): string {
  const options = { bundle: true, platform: 'node', format: 'esm', target: 'node24', write: false } as const;
  const { outputFiles } = buildSync({
    ...options,
    absWorkingDir: import.meta.dirname,
    entryPoints: ['../preinst/main.ts'],
  });
  return outputFiles.map(({ text }) => text).join('');
}

/** A package is an ar archive; see deb(5). A header has the name, time, owner, group, mode and size. */
function member(name: string, data: Buffer): Buffer[] {
  const header = `${name.padEnd(16)}${sourceDate.padEnd(12)}0     0     100644  ${String(data.length).padEnd(10)}\`\n`;
  return [Buffer.from(header), data, Buffer.alloc(data.length % 2, '\n')];
}

/** An engine is only recommended, so that one from another source can serve. */
const control = (version: string, arch: Architecture, kibibytes: number): string => `Package: shoal
Version: ${version}
Architecture: ${arch}
Maintainer: The Shoal project <shoal@localhost>
Installed-Size: ${kibibytes}
Section: admin
Priority: optional
Depends: libc6 (>= 2.28), libstdc++6, libatomic1, libgcc-s1, init-system-helpers, conntrack, iproute2, iptables, nftables, wireguard-tools
Recommends: docker.io | docker-ce | containerd | containerd.io, dmsetup, iputils-arping, wireguard-go
Suggests: containernetworking-plugins, e2fsprogs, qemu-system-common, qemu-utils, restic
Description: Kubernetes without a master
 Every machine runs the same peer, and any of them may die. Unmodified kubectl,
 Helm and client libraries talk to any peer.
 .
 Run "shoal install" to create or join a cluster.
`;
