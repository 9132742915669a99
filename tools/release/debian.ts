// Wraps a staged tree into a Debian package. It installs the command only; `shoal install` makes a peer of it.

import { chmodSync, copyFileSync, mkdirSync, readFileSync, renameSync, symlinkSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import type { Architecture } from './node-binary.ts';
import { run } from './programs.ts';
import { licensesFile } from './tree.ts';

export interface DebianOptions {
  /** Is moved into the package. */
  readonly tree: string;
  readonly arch: Architecture;
  readonly version: string;
  /** A folder to create, for the package's contents. */
  readonly root: string;
  readonly file: string;
}

export function writeDebianPackage({ tree, arch, version, root, file }: DebianOptions): void {
  for (const folder of ['DEBIAN', 'usr/bin', 'usr/lib', 'usr/share/doc/shoal'])
    mkdirSync(join(root, folder), { recursive: true });
  const copyright = ['LICENSE', licensesFile].map((name) => readFileSync(join(tree, name), 'utf8')).join('\n');
  writeFileSync(join(root, 'usr/share/doc/shoal/copyright'), copyright);
  renameSync(tree, join(root, 'usr/lib/shoal'));
  symlinkSync('../lib/shoal/runtime/cli/shoal', join(root, 'usr/bin/shoal'));
  for (const script of ['postinst', 'prerm']) {
    copyFileSync(join(import.meta.dirname, 'debian-scripts', script), join(root, 'DEBIAN', script));
    chmodSync(join(root, 'DEBIAN', script), 0o755);
  }
  const kibibytes = parseInt(run('du', ['-sk', '--apparent-size', join(root, 'usr')]), 10);
  writeFileSync(join(root, 'DEBIAN/control'), control(version, arch, kibibytes));
  // Older releases of Debian can't read zstd, which is Ubuntu's default.
  run('dpkg-deb', ['--root-owner-group', '-Zxz', '-z2', '--build', root, file]);
}

/** An engine is only recommended, so that one from another source can serve. */
const control = (version: string, arch: Architecture, kibibytes: number): string => `Package: shoal
Version: ${version}
Architecture: ${arch}
Maintainer: The Shoal project <shoal@localhost>
Installed-Size: ${kibibytes}
Section: admin
Priority: optional
Depends: libc6 (>= 2.28), libstdc++6, libgcc-s1, init-system-helpers, conntrack, iproute2, iptables, nftables, wireguard-tools
Recommends: docker.io | docker-ce | containerd | containerd.io, iputils-arping, wireguard-go
Suggests: containernetworking-plugins, e2fsprogs, qemu-system-common, qemu-utils, restic
Description: Kubernetes without a master
 Every machine runs the same peer, and any of them may die. Unmodified kubectl,
 Helm and client libraries talk to any peer.
 .
 Run "shoal install" to create or join a cluster.
`;
