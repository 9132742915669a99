// Finds the release files that `shoal add` can send to a machine.

import { spawn, spawnSync } from 'node:child_process';
import { hash } from 'node:crypto';
import { createReadStream, existsSync, readdirSync, readFileSync, statSync } from 'node:fs';
import { basename, dirname, join, resolve } from 'node:path';
import { thisRelease } from '../../../cluster/release.ts';
import { hostArchitecture } from '../../host/architecture.ts';
import { readTextFile } from '../../host/text-file.ts';
import type { Format } from './software.ts';

export interface ReleaseFile {
  readonly version: string;
  readonly arch: string;
  readonly format: Format;
  readonly path: string;
  /** The checkout that builds the file when it is first needed. */
  readonly checkout?: string;
}

/** The release files of the newest version. `given` is a file or a folder. */
export function findReleases(given: string | undefined): ReleaseFile[] {
  if (given !== undefined && !existsSync(given)) throw new Error(`--release ${given} does not exist`);
  const found = given !== undefined ? filesAt(given) : [...['release', '.'].flatMap(filesAt), ...ownInstallation()];
  if (given === undefined)
    found.push(
      ...ownCheckout().filter(
        (own) => !found.some(({ arch, version }) => arch === own.arch && version === own.version),
      ),
    );
  if (given !== undefined && found.length === 0) {
    throw new Error(
      `--release ${given} has no file named like shoal_VERSION_ARCH.deb or shoal-VERSION-linux-ARCH.tar.gz`,
    );
  }
  const newest = found
    .map(({ version }) => version)
    .toSorted(compareVersions)
    .at(-1);
  return found.filter(({ version }) => version === newest);
}

export const compareVersions = (a: string, b: string): number => a.localeCompare(b, 'en', { numeric: true });

function filesAt(path: string): ReleaseFile[] {
  if (!existsSync(path)) return [];
  const paths = statSync(path).isDirectory() ? readdirSync(path).map((name) => resolve(path, name)) : [resolve(path)];
  return paths.flatMap(describe);
}

function describe(file: string): ReleaseFile[] {
  const [, version, arch] =
    /^shoal_(\d+\.\d+\.\d+)_(\w+)\.deb$/.exec(basename(file)) ??
    /^shoal-(\d+\.\d+\.\d+)-linux-(\w+)\.tar\.gz$/.exec(basename(file)) ??
    [];
  return version === undefined || arch === undefined
    ? []
    : [{ version, arch, format: file.endsWith('.deb') ? 'deb' : 'archive', path: file }];
}

/** A command that was installed from a release can send its own folder. */
function ownInstallation(): ReleaseFile[] {
  const root = dirname(dirname(process.execPath));
  if (!import.meta.dirname.startsWith(join(root, 'lib', 'runtime'))) return [];
  return [{ version: thisRelease.version, arch: hostArchitecture(), format: 'archive', path: root }];
}

/** A command that runs from a checkout can build the files of its own version. */
function ownCheckout(): ReleaseFile[] {
  if (!import.meta.filename.endsWith('.ts')) return [];
  const checkout = resolve(import.meta.dirname, '..', '..', '..');
  const { version } = thisRelease;
  return ['amd64', 'arm64']
    .flatMap((arch) => [`shoal_${version}_${arch}.deb`, `shoal-${version}-linux-${arch}.tar.gz`])
    .flatMap((name) => describe(join(checkout, 'release', name)))
    .map((file) => ({ ...file, checkout }));
}

/** Blocks, so that machines that are set up side by side share one build. */
function build(checkout: string, arch: string): void {
  const command = ['run', '--silent', 'release', '--', '--arch', arch];
  const { status } = spawnSync('npm', command, { cwd: checkout, stdio: ['ignore', 'ignore', 'inherit'] });
  if (status !== 0) throw new Error(`the release for ${arch} was not built; try \`npm run release\` in ${checkout}`);
}

export interface Contents {
  /** Null for a folder, which is packed as it is read. */
  readonly sha256: string | null;
  read(): AsyncIterable<Uint8Array>;
}

/** Throws if a SHA256SUMS beside the file disagrees with it. */
export function openRelease({ path, arch, checkout }: ReleaseFile): Contents {
  if (checkout !== undefined && !existsSync(path)) build(checkout, arch);
  if (statSync(path).isDirectory()) {
    const pack = () =>
      spawn('tar', ['-C', dirname(path), '-czf', '-', basename(path)], { stdio: ['ignore', 'pipe', 'inherit'] }).stdout;
    return { sha256: null, read: pack };
  }
  // Read synchronously, so that installations that run side by side begin in the same order in every simulation.
  const sha256 = hash('sha256', readFileSync(path));
  const sums = join(dirname(path), 'SHA256SUMS');
  const lines = existsSync(sums) ? readTextFile(sums).matchAll(/^([\da-f]{64}) [ *](.+?)\s*$/gim) : [];
  const listed = [...lines].find(([, , name]) => name === basename(path))?.[1]?.toLowerCase();
  if (listed !== undefined && listed !== sha256)
    throw new Error(`${path} does not match its checksum in ${sums}; build or copy it again`);
  return { sha256, read: () => createReadStream(path) };
}
