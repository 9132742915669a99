// Builds the release files that test machines install.

import { execFile } from 'node:child_process';
import { cp } from 'node:fs/promises';
import { promisify } from 'node:util';
import { hostArchitecture } from '../../../runtime/host/architecture.ts';

/** Builds a release into `folder`. Under the test runner, copies one shared build, which always has the npm package. */
export async function buildRelease(folder: string, { npm = false } = {}): Promise<void> {
  const shared = process.env['SHOAL_TEST_RELEASE'];
  if (shared === undefined) return buildOnce(folder, npm);
  await buildOnce(shared, true);
  await cp(shared, folder, { recursive: true });
}

/** Builds the release unless SHA256SUMS, which is written last, exists. Takes a lock, because builds share `lib/`. */
export async function buildOnce(folder: string, npm: boolean, checkout = '.'): Promise<void> {
  const build = ['npm', 'run', 'release', '--', '--arch', hostArchitecture(), '--out', folder];
  if (npm) build.push('--npm');
  const unlessBuilt = ['sh', '-c', '[ -f "$0/SHA256SUMS" ] || exec "$@"', folder];
  await promisify(execFile)('flock', ['package.json', ...unlessBuilt, ...build], { cwd: checkout });
}
