// Lints every file added after release 041e98e, tests included, and checks its formatting.
// Files added after release de9df75 must also follow the rules of plain-code.json.
// `--format` formats the files instead. Other arguments are passed on to oxlint.

import { spawnSync } from 'node:child_process';
import { globSync, readFileSync } from 'node:fs';
import { releasedFiles } from '../released-files.ts';

const exempt = new Set(releasedFiles().map(({ current }) => current));
const files = globSync('{actors,bench,cluster,examples,runtime,sdk,sim,test,tools}/**/*.{ts,tsx,js,mjs,cjs}').filter(
  (path) => !exempt.has(path),
);
const older = new Set(readFileSync(new URL('./older-files.txt', import.meta.url), 'utf8').split(/\r?\n/));
const newFiles = files.filter((path) => !older.has(path));

function passes(program: string, args: readonly string[], paths: readonly string[] = files): boolean {
  // Skip the run if there are no paths, because the linter and the formatter would then process the whole checkout.
  if (paths.length === 0) return true;
  const { status, error } = spawnSync(`node_modules/.bin/${program}`, [...args, ...paths], { stdio: 'inherit' });
  if (error !== undefined) throw error;
  return status === 0;
}

function lint(args: readonly string[]): boolean {
  const isClean = passes('oxlint', args);
  const isPlain = passes('oxlint', ['--config', 'tools/lint/plain-code.json', ...args], newFiles);
  const isFormatted = passes('oxfmt', ['--list-different']);
  if (!isFormatted) console.error('\nThese files are not formatted. Run `npm run format`.');
  return isClean && isPlain && isFormatted;
}

const args = process.argv.slice(2);
process.exitCode = (args.includes('--format') ? passes('oxfmt', ['--write']) : lint(args)) ? 0 : 1;
