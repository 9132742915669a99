// Runs the programs that a release is made with.

import { spawnSync } from 'node:child_process';
import { join } from 'node:path';

/** The time of every file in a release, in Unix seconds: that of the last commit, so that builds can be repeated. */
export const sourceDate: string =
  process.env['SOURCE_DATE_EPOCH'] ||
  spawnSync('git', ['log', '-1', '--format=%ct'], { cwd: import.meta.dirname, encoding: 'utf8' }).stdout?.trim() ||
  String(Math.floor(Date.now() / 1000));

/** The kind of build. Only `library` produces type declarations and the scenario schema, which take most of the build time. */
export type Build = 'release' | 'library';

/** Returns what the program printed. Throws with its errors if it fails. */
export function run(program: string, args: readonly string[], cwd?: string, build: Build = 'release'): string {
  const env = { ...process.env, SOURCE_DATE_EPOCH: sourceDate, SHOAL_BUILD: build };
  const { error, status, stdout, stderr } = spawnSync(program, args, {
    cwd,
    env,
    encoding: 'utf8',
    maxBuffer: 2 ** 26,
  });
  if (error !== undefined) throw new Error(`cannot run ${program}; is it installed? (${error.message})`);
  if (status !== 0) throw new Error(`${program} ${args.join(' ')} failed:\n${stderr}${stdout}`);
  return stdout;
}

/** Packs a folder, or downloads `name@version`. Returns the tarball's path. */
export function npmPack(what: string, destination: string, build: Build = 'release'): string {
  const printed = run('npm', ['pack', '--loglevel=error', '--pack-destination', destination, what], undefined, build);
  return join(destination, printed.trim().split('\n').at(-1) ?? '');
}
