// `npm run trial [NAME [ARGUMENT…]]`: runs one trial, or all of them in turn. A trial is a script in this folder that
// puts real peers through faults, and exits non-zero if anything is lost. The name `core` stands for those that
// a release needs. `--list` says what each one does, and marks those that have not passed since the last release.
// `--oldest [--minutes N]` runs the other trials that haven't, the stalest first, and starts none after N minutes.
// A trial that can't run here exits with 77. It counts as skipped, or as failed if SHOAL_PROGRAMS is `required`.

import { spawnSync } from 'node:child_process';
import { readdirSync } from 'node:fs';
import { join } from 'node:path';
import { parseArgs } from 'node:util';
import { stalePins } from '../../tools/release/pins.ts';
import { coreTrials } from './runner/core.ts';
import { listing, stalestFirst } from './runner/listing.ts';
import { missingFor, openingComment } from './runner/needs.ts';
import { cleanCommit, comingVersion, lastPasses, recordPass } from './runner/passes.ts';

process.env.SHOAL_STRICT ??= '1';

const pathOf = (name) => join(import.meta.dirname, `${name}.ts`);
const names = readdirSync(import.meta.dirname)
  .filter((file) => file.endsWith('.ts') && file !== 'main.ts')
  .map((file) => file.slice(0, -3))
  .sort();
const [wanted, ...rest] = process.argv.slice(2);
const isSeries = [undefined, 'core', '--oldest'].includes(wanted);
/** A series passes no arguments on. */
const args = isSeries ? [] : rest;

const summary = (name) => openingComment(pathOf(name)).split(/(?<=\.) /)[0];

function start(name) {
  const missing = missingFor(pathOf(name));
  if (missing.length === 0) return spawnSync(process.execPath, [pathOf(name), ...args], { stdio: 'inherit' });
  console.error(`This trial needs ${missing.join(', ')}.`);
  return { status: 77 };
}

function run(name) {
  if (isSeries && /^(upgrade|open-ports)/.test(name) && process.env.SHOAL_PREVIOUS === undefined)
    return { name, verdict: 'SKIP', note: ': set SHOAL_PREVIOUS to a checkout of the release to upgrade from' };
  console.log(`\n── ${name}: ${summary(name)}`);
  const startMs = performance.now();
  const commit = cleanCommit();
  const { status, signal } = start(name);
  const seconds = Math.round((performance.now() - startMs) / 1000);
  // Arguments may choose a mere part of the trial.
  if (status === 0 && commit !== null && args.length === 0) recordPass(name, commit, seconds);
  if (signal === 'SIGINT' || status === 130) process.exit(130);
  if (status === 77 && process.env.SHOAL_PROGRAMS !== 'required') return { name, verdict: 'SKIP', note: '' };
  return { name, verdict: status === 0 ? 'PASS' : 'FAIL', note: `, ${seconds} s` };
}

function runAll(chosen, minutes = Infinity) {
  const results = chosen.flatMap((name) => (process.uptime() < minutes * 60 ? run(name) : []));
  console.log(`\n${results.map(({ name, verdict, note }) => `${verdict} ${name}${note}`).join('\n')}`);
  const left = chosen.slice(results.length);
  if (left.length > 0) console.log(`No time was left for: ${left.join(', ')}`);
  const verdicts = new Set(results.map(({ verdict }) => verdict));
  if (verdicts.has('FAIL')) process.exitCode = 1;
  // Whoever names a trial, or the core, wants it run.
  else if (verdicts.has('SKIP') && wanted !== undefined && wanted !== '--oldest') process.exitCode = 77;
}

/** The gate of a release. A stale pin is told first too, because the trials take long. */
function runCore() {
  const failures = stalePins(Date.now()).map((stale) => `FAIL ${stale}\n`);
  process.stdout.write(failures.join(''));
  runAll(coreTrials);
  process.stdout.write(failures.join(''));
  if (failures.length > 0) process.exitCode = 1;
}

function runOldest() {
  const { values } = parseArgs({ args: rest, options: { minutes: { type: 'string', default: 'Infinity' } } });
  const minutes = Number(values.minutes);
  if (minutes >= 0) runAll(stalestFirst(names, lastPasses(), comingVersion()), minutes);
  else refuse(`--minutes takes a number, not "${values.minutes}"`);
}

function refuse(message) {
  console.error(message);
  process.exitCode = 2;
}

if (wanted === '--list') {
  const summaries = Object.fromEntries(names.map((name) => [name, summary(name)]));
  console.log(listing(summaries, lastPasses(), comingVersion()));
} else if (wanted === undefined) runAll(names);
else if (wanted === '--oldest') runOldest();
else if (names.includes(wanted)) runAll([wanted]);
else if (wanted !== 'core') refuse(`no trial is named "${wanted}"; there are: core, ${names.join(', ')}`);
else if (rest.length > 0) refuse('`core` takes no arguments; name one trial to give it some');
else runCore();
