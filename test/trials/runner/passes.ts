// Records the commit on which each trial last passed, because nothing runs the trials by itself.

import { spawnSync } from 'node:child_process';
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';

const root = join(import.meta.dirname, '../../..');
const file = 'test/trials/runner/passes.json';

const readJson = (path) => JSON.parse(readFileSync(join(root, path), 'utf8'));

/** By trial: `COMMIT DATE VERSION SECONDSs`. Older records lack the time, or the version too. */
export const lastPasses = () => readJson(file);

/** The version that is being prepared. A pass counts for its release only. */
export const comingVersion = () => readJson('package.json').version;

export function parsePass(record) {
  const [commit, date, version, time] = record.split(' ');
  return { commit, date, version, seconds: time === undefined ? undefined : Number.parseInt(time, 10) };
}

/** Null outside git, or if the checkout has changes: a pass would then say nothing about its commit. */
export function cleanCommit() {
  const git = (...args) => spawnSync('git', args, { cwd: root, encoding: 'utf8' });
  const { status, stdout } = git('status', '--porcelain', '--', `:!${file}`);
  return status === 0 && stdout === '' ? git('log', '-1', '--format=%h %cs').stdout.trim() : null;
}

export function recordPass(name, commit, seconds) {
  const passes = { ...lastPasses(), [name]: `${commit} ${comingVersion()} ${seconds}s` };
  writeFileSync(join(root, file), `${JSON.stringify(passes, Object.keys(passes).sort(), 2)}\n`);
}
