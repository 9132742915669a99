// `npm run release [-- --arch amd64 --out DIR]`: builds, for each architecture, an archive and a Debian package that
// hold Node and every dependency, and a file of their checksums. Needs Linux, GNU tar, dpkg-deb and an npm registry.

import { createHash } from 'node:crypto';
import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { basename, join, resolve } from 'node:path';
import { Command, Option } from 'commander';
import { thisRelease } from '../../cluster/release.ts';
import { writeDebianPackage } from './debian.ts';
import { architectures, nodeVersion } from './node-binary.ts';
import type { Architecture } from './node-binary.ts';
import { npmPack, run, sourceDate } from './programs.ts';
import { stageTree } from './tree.ts';

const flags = new Command('npm run release --')
  .addOption(new Option('--arch <name...>', 'the architectures to build').choices(architectures).default(architectures))
  .option('--out <dir>', 'where the files go', 'release')
  .parse()
  .opts<{ arch: Architecture[]; out: string }>();

const checkout = join(import.meta.dirname, '..', '..'),
  out = resolve(flags.out);
const work = mkdtempSync(join(tmpdir(), 'shoal-release-'));
process.umask(0o022);
try {
  if (process.versions.node !== nodeVersion) {
    throw new Error(
      `a release brings Node ${nodeVersion}, but this checkout runs ${process.versions.node}; see node-binary.ts`,
    );
  }
  const tarball = npmPack(checkout, work);
  mkdirSync(out, { recursive: true });
  const files: string[] = [];
  for (const arch of flags.arch) files.push(...(await build(tarball, arch)));
  const checksum = (file: string): string => createHash('sha256').update(readFileSync(file)).digest('hex');
  writeFileSync(join(out, 'SHA256SUMS'), files.map((file) => `${checksum(file)}  ${basename(file)}\n`).join(''));
  console.log([...files, join(out, 'SHA256SUMS')].join('\n'));
} catch (error) {
  console.error(`release: ${(error as Error).message}`);
  process.exitCode = 1;
} finally {
  rmSync(work, { recursive: true, force: true });
}

async function build(tarball: string, arch: Architecture): Promise<string[]> {
  console.error(`building for ${arch}`);
  const { version } = thisRelease,
    parent = join(work, arch),
    tree = join(parent, 'shoal');
  const archive = join(out, `shoal-${version}-linux-${arch}.tar.gz`),
    debian = join(out, `shoal_${version}_${arch}.deb`);
  await stageTree({ checkout, tarball, arch, tree, work });
  run('tar', [
    '-C',
    parent,
    '--sort=name',
    `--mtime=@${sourceDate}`,
    '--owner=0',
    '--group=0',
    '--numeric-owner',
    '-czf',
    archive,
    'shoal',
  ]);
  writeDebianPackage({ tree, arch, version, file: debian, root: join(parent, 'debian') });
  return [archive, debian];
}
