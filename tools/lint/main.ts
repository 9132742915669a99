// Lints every file added after release 041e98e, tests included, and checks its formatting.
// `--format` formats those files instead. Other arguments are passed on to oxlint.

import { spawnSync } from 'node:child_process';
import { globSync } from 'node:fs';
import { releasedFiles } from '../released-files.ts';

const exempt = new Set(releasedFiles().map(({ current }) => current));
const files = globSync('{actors,bench,cluster,examples,runtime,sdk,sim,test,tools}/**/*.{ts,tsx,js,mjs,cjs}').filter(
  (path) => !exempt.has(path),
);

function passes(program: string, args: readonly string[]): boolean {
  const { status, error } = spawnSync(`node_modules/.bin/${program}`, [...args, ...files], { stdio: 'inherit' });
  if (error !== undefined) throw error;
  return status === 0;
}

function lint(args: readonly string[]): boolean {
  const isClean = passes('oxlint', args);
  const isFormatted = passes('oxfmt', ['--list-different']);
  if (!isFormatted) console.error('\nThese files are not formatted. Run `npm run format`.');
  return isClean && isFormatted;
}

const args = process.argv.slice(2);
process.exitCode = (args.includes('--format') ? passes('oxfmt', ['--write']) : lint(args)) ? 0 : 1;
