// Keeps each job's last verdict and time, so that a run can resume and start its slowest jobs first.

import { spawnSync } from 'node:child_process';
import { createHash } from 'node:crypto';
import { lstatSync, mkdirSync, readFileSync, renameSync, writeFileSync } from 'node:fs';
import { dirname } from 'node:path';

/** `npm ci` deletes this file, so CI always starts afresh. */
export const recordsFile = 'node_modules/.cache/shoal-tests/records.json';

/** A job's key is its first file, plus the user's name if it runs as SHOAL_TEST_USER. So a file has at most two records. */
export const keyOf = ({ files, user }) => (user ? `${files[0]} as ${user}` : files[0]);

/** `tree` is the checkout's hash, from `treeHash`. If it is null, no earlier pass is reused. */
export function openRecords(file, tree) {
  const records = read(file);
  let canWrite = true;

  function save() {
    try {
      mkdirSync(dirname(file), { recursive: true });
      writeFileSync(`${file}.${process.pid}`, JSON.stringify(records));
      renameSync(`${file}.${process.pid}`, file);
    } catch (error) {
      canWrite = false;
      console.error(`This run is not recorded, and can't be resumed: ${error.message}`);
    }
  }

  return {
    /** The job's last result, even if the checkout has changed since. */
    last: (job) => records[keyOf(job)],
    /** The job's last result, if it passed with the same test files and the checkout hasn't changed since. */
    passed(job) {
      const record = records[keyOf(job)];
      if (tree === null || record?.tree !== tree || record.failed > 0) return undefined;
      return record.files.join() === job.files.join() ? record : undefined;
    },
    add(job, { passed, failed, skipped, seconds, cpuSeconds, output }) {
      const skips = output.match(/\bSKIP .*/g) ?? [];
      const result = { passed, failed, skipped, seconds, cpuSeconds, output: skips.join('\n') };
      records[keyOf(job)] = { tree, files: job.files, ...result };
      if (canWrite) save();
    },
  };
}

function read(file) {
  try {
    return JSON.parse(readFileSync(file, 'utf8'));
  } catch {
    return {};
  }
}

/** A hash of the checkout's files, committed or not, and of the settings that change verdicts. Null without git. */
export function treeHash() {
  const listing = ['ls-files', '-z', '--cached', '--others', '--exclude-standard'];
  const { status, stdout } = spawnSync('git', listing, { encoding: 'utf8' });
  if (status !== 0) return null;
  const settings = Object.entries(process.env).filter(([name]) => /^(SHOAL_|REWRITE$)/.test(name));
  const hash = createHash('sha256').update(JSON.stringify([process.getuid(), process.version, settings.toSorted()]));
  for (const path of stdout.split('\0').toSorted()) {
    if (!lstatSync(path, { throwIfNoEntry: false })?.isFile()) continue;
    hash.update(`\0${path}\0`).update(readFileSync(path));
  }
  return hash.digest('hex');
}
