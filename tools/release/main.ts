// `npm run release [-- --arch amd64 --out DIR]`: builds, for each architecture, an archive and a Debian package that
// hold Node and every dependency. It also builds the npm package, the manual's site, and a file of all their checksums.
// Needs only Node, npm and its registry.

import { execFileSync } from 'node:child_process';
import { createHash } from 'node:crypto';
import {
  copyFileSync,
  globSync,
  mkdirSync,
  mkdtempSync,
  readFileSync,
  realpathSync,
  renameSync,
  rmSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { basename, join, resolve } from 'node:path';
import { Command, Option } from 'commander';
import { thisRelease } from '../../cluster/release.ts';
import { writeDebianPackage } from './debian.ts';
import { architectures } from './node-binary.ts';
import type { Architecture } from './node-binary.ts';
import { stalePins } from './pins.ts';
import { npmPack } from './programs.ts';
import { stageTree } from './tree.ts';
import { workflowInstalling } from './workflow.ts';
import { writeArchive } from './archives.ts';
import { messageOf } from '../../cluster/error-message.ts';

const flags = new Command('npm run release --')
  .addOption(new Option('--arch <name...>', 'build only the files of these architectures').choices(architectures))
  .option('--npm', 'with --arch, also build the npm package')
  .option(
    '--url <url>',
    'where the files will be published; adds a GitHub workflow that installs the npm package from there',
  )
  .option('--out <dir>', 'where the files go', 'release')
  .parse()
  .opts<{ arch?: Architecture[]; npm?: boolean; url?: string; out: string }>();

const checkout = join(import.meta.dirname, '..', '..'),
  out = resolve(flags.out);
// On macOS the temporary folder is a link, and the bundler reports real paths.
const work = realpathSync(mkdtempSync(join(tmpdir(), 'shoal-release-')));
process.umask(0o022);
try {
  const withNpm = flags.arch === undefined || flags.npm === true || flags.url !== undefined;
  const tarball = npmPack(checkout, work, withNpm ? 'library' : 'release');
  mkdirSync(out, { recursive: true });
  const files: string[] = [];
  for (const arch of flags.arch ?? architectures) files.push(...(await build(tarball, arch)));
  if (withNpm) files.push(...publishPackage(tarball));
  if (flags.arch === undefined) files.push(await buildManual());
  const checksum = (file: string): string => createHash('sha256').update(readFileSync(file)).digest('hex');
  // Another architecture may have been built before.
  const all = globSync(`shoal{,-manual}?${thisRelease.version}*.{deb,tar.gz,tgz}`, { cwd: out })
    .toSorted()
    .map((name) => join(out, name));
  writeFileSync(join(out, 'SHA256SUMS'), all.map((file) => `${checksum(file)}  ${basename(file)}\n`).join(''));
  console.log([...files, join(out, 'SHA256SUMS')].join('\n'));
  for (const stale of stalePins(Date.now())) console.error(`warning: ${stale}`);
} catch (error) {
  console.error(`release: ${messageOf(error)}`);
  process.exitCode = 1;
} finally {
  rmSync(work, { recursive: true, force: true });
}

async function buildManual(): Promise<string> {
  console.error("building the manual's site, which takes about a minute");
  execFileSync('npm', ['run', '--silent', 'site'], { cwd: checkout, stdio: ['ignore', 'ignore', 'inherit'] });
  const file = join(out, `shoal-manual-${thisRelease.version}.tar.gz`);
  await writeArchive(join(checkout, 'site', 'dist'), 'shoal-manual', file);
  return file;
}

function publishPackage(tarball: string): string[] {
  const file = join(out, basename(tarball));
  copyFileSync(tarball, file);
  if (flags.url === undefined) return [file];
  const workflow = join(out, 'shoal-check.yaml');
  writeFileSync(workflow, workflowInstalling(`${flags.url.replace(/\/$/, '')}/${basename(tarball)}`));
  return [file, workflow];
}

async function build(tarball: string, arch: Architecture): Promise<string[]> {
  console.error(`building the release files for ${arch}, which takes about a minute`);
  const { version } = thisRelease,
    parent = join(work, arch),
    tree = join(parent, 'shoal');
  const archive = join(out, `shoal-${version}-linux-${arch}.tar.gz`),
    debian = join(out, `shoal_${version}_${arch}.deb`);
  await stageTree({ checkout, tarball, arch, tree, work });
  await writeArchive(tree, 'shoal', `${archive}.part`);
  await writeDebianPackage({ tree, arch, version, file: `${debian}.part`, root: join(parent, 'debian') });
  // An interrupted build leaves no file that `shoal add` would take for a release.
  for (const file of [archive, debian]) renameSync(`${file}.part`, file);
  return [archive, debian];
}
