// Runs oxlint on every file added after release 041e98e, tests included. Arguments are passed on to oxlint.

import { spawnSync } from 'node:child_process';
import { globSync } from 'node:fs';
import { releasedFiles } from '../released-files.ts';

const exempt = new Set(releasedFiles().map(({ current }) => current));
const files = globSync('{actors,bench,cluster,examples,runtime,sdk,sim,test,tools}/**/*.{ts,tsx,js,mjs,cjs}')
  .filter((path) => !exempt.has(path));
const { status, error } = spawnSync('node_modules/.bin/oxlint', [...process.argv.slice(2), ...files], { stdio: 'inherit' });
if (error !== undefined) throw error;
process.exitCode = status ?? 1;
