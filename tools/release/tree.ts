// Lays out what a release installs: the npm package, its dependencies as the lock file pins them, and Node.

import { chmodSync, copyFileSync, readdirSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { bundleProgram } from '../../runtime/cli/loading/bundle.ts';
import { releaseBundle } from '../../runtime/cli/loading/load.ts';
import { licenses } from '../build/licenses.ts';
import { cpus, installNode, nodeVersion } from './node-binary.ts';
import type { Architecture } from './node-binary.ts';
import { run } from './programs.ts';
import { unpackPackage } from './archives.ts';

export interface TreeOptions {
  readonly checkout: string;
  /** What `npm pack` made. */
  readonly tarball: string;
  readonly arch: Architecture;
  /** The folder to create. */
  readonly tree: string;
  readonly work: string;
}

export const licensesFile = 'THIRD-PARTY-LICENSES';

/** Not globs, because Node's take longer over a tree of this size than all the rest of staging it. */
const unneeded = [
  // Native code for the Bare runtime, which tar-stream supports beside Node.
  /^node_modules\/bare-[^/]*\/prebuilds$/,
  // Only compilers and programs that import the library read these. They have the npm package.
  /^lib\/scenario\.schema\.json$/,
  /^(node_modules\/\.)?package-lock\.json$/,
  /^(lib|node_modules)\/.*\.(d\.[mc]?ts|map)$/,
];

const packageManifest = /(^|\/)node_modules\/(@[^/]+\/)?[^/]+\/package\.json$/;

export async function stageTree({ checkout, tarball, arch, tree, work }: TreeOptions): Promise<void> {
  await unpackPackage(tarball, tree);
  copyFileSync(join(checkout, 'package-lock.json'), join(tree, 'package-lock.json'));
  const target = ['--os=linux', `--cpu=${cpus[arch]}`, '--libc=glibc'];
  run('npm', ['ci', '--omit=dev', '--ignore-scripts', '--no-bin-links', '--no-audit', '--no-fund', ...target], tree);

  const { script } = await bundleProgram(tree, 'lib/runtime/cli/program.js');
  writeFileSync(join(tree, releaseBundle), script);

  const paths = readdirSync(tree, { recursive: true, encoding: 'utf8' });
  const packages = paths.filter((path) => packageManifest.test(path)).map((path) => join(tree, path));
  const nodeLicense = await installNode(arch, tree, work);
  writeFileSync(join(tree, licensesFile), `== Node.js ${nodeVersion} ==\n\n${nodeLicense}\n${licenses(packages)}`);
  for (const path of paths) {
    if (unneeded.some((pattern) => pattern.test(path))) rmSync(join(tree, path), { recursive: true, force: true });
  }

  symlinkSync('../runtime/cli/shoal', join(tree, 'bin', 'shoal'));
  for (const program of ['runtime/cli/shoal', 'bin/node']) chmodSync(join(tree, program), 0o755);
}
